package calc

import (
	"image"
	"image/color"
	"image/draw"
	"slices"
)

// imageNatives returns the natives that read and write pixels.
func imageNatives() []Native {
	colors := interfaceOf(isLibraryColor)
	gray := codec[color.Gray]{
		1,
		func(w window) color.Gray { return color.Gray{Y: uint8(*w.number())} },
		func(w window, c color.Gray) { putFields(w, c.Y) },
	}
	gray16 := codec[color.Gray16]{
		1,
		func(w window) color.Gray16 { return color.Gray16{Y: uint16(*w.number())} },
		func(w window, c color.Gray16) { putFields(w, c.Y) },
	}
	rgba := codec[color.RGBA]{4, getRGBA, func(w window, c color.RGBA) { putFields(w, c.R, c.G, c.B, c.A) }}
	nrgba := codec[color.NRGBA]{
		4,
		func(w window) color.NRGBA { return color.NRGBA(getRGBA(w)) },
		func(w window, c color.NRGBA) { rgba.put(w, color.RGBA(c)) },
	}

	anyImage := interfaceOf(isLibraryImage)
	drawable := interfaceOf(func(x draw.Image) bool { return isLibraryImage(x) })
	i := integerOf[int]()

	return slices.Concat(
		geometryNatives(),
		colorNatives("Gray", gray, colors), colorNatives("Gray16", gray16, colors),
		colorNatives("RGBA", rgba, colors), colorNatives("NRGBA", nrgba, colors),
		readers("(image.Image).", anyImage, colors),
		readers("(*image.YCbCr).", pointerTo[image.YCbCr](), colors),
		accessors("(image/draw.Image).", drawable, colors),
		accessors("(*image.Gray).", pointerTo[image.Gray](), colors),
		accessors("(*image.Gray16).", pointerTo[image.Gray16](), colors),
		accessors("(*image.RGBA).", pointerTo[image.RGBA](), colors),
		accessors("(*image.NRGBA).", pointerTo[image.NRGBA](), colors),
		typedAccessors("Gray", gray, (*image.Gray).GrayAt, (*image.Gray).SetGray),
		typedAccessors("Gray16", gray16, (*image.Gray16).Gray16At, (*image.Gray16).SetGray16),
		typedAccessors("RGBA", rgba, (*image.RGBA).RGBAAt, (*image.RGBA).SetRGBA),
		typedAccessors("NRGBA", nrgba, (*image.NRGBA).NRGBAAt, (*image.NRGBA).SetNRGBA),
		[]Native{
			channels("(image/color.Color).RGBA", colors),
			dyadic("(image/color.Model).Convert", interfaceOf(isLibraryModel), colors, colors, color.Model.Convert),
			triadic("(*image.Gray).PixOffset", pointerTo[image.Gray](), i, i, i, (*image.Gray).PixOffset),
			triadic("(*image.RGBA).PixOffset", pointerTo[image.RGBA](), i, i, i, (*image.RGBA).PixOffset),
			triadic("(*image.NRGBA).PixOffset", pointerTo[image.NRGBA](), i, i, i, (*image.NRGBA).PixOffset),
		},
	)
}

func isLibraryImage(x image.Image) bool {
	switch x.(type) {
	case *image.YCbCr, *image.Gray, *image.RGBA, *image.NRGBA, *image.Gray16, *image.RGBA64, *image.NRGBA64,
		*image.CMYK, *image.Paletted:
		return true
	}
	return false
}

func isLibraryColor(x color.Color) bool {
	switch x.(type) {
	case color.YCbCr, color.Gray, color.RGBA, color.NRGBA, color.Gray16, color.RGBA64, color.NRGBA64, color.CMYK:
		return true
	}
	return false
}

// libraryModels has the original values, since a script can assign to the variables.
var libraryModels = []color.Model{color.GrayModel, color.Gray16Model, color.RGBAModel, color.NRGBAModel}

func isLibraryModel(x color.Model) bool { return slices.Contains(libraryModels, x) }

func putFields[T integer](w window, fields ...T) {
	for k, x := range fields {
		*w.plus(k).number() = uint64(x)
	}
}

func getRGBA(w window) color.RGBA {
	r := w.m.registers[w.at:]
	return color.RGBA{R: uint8(r[0]), G: uint8(r[1]), B: uint8(r[2]), A: uint8(r[3])}
}

func getPoint(w window) image.Point { return image.Pt(int(*w.number()), int(*w.plus(1).number())) }

var (
	pointCodec     = codec[image.Point]{2, getPoint, func(w window, p image.Point) { putFields(w, p.X, p.Y) }}
	rectangleCodec = codec[image.Rectangle]{
		4,
		func(w window) image.Rectangle { return image.Rectangle{Min: getPoint(w), Max: getPoint(w.plus(2))} },
		func(w window, r image.Rectangle) { putFields(w, r.Min.X, r.Min.Y, r.Max.X, r.Max.Y) },
	}
)

func geometryNatives() []Native {
	i, p, r := integerOf[int](), pointCodec, rectangleCodec

	return []Native{
		dyadic("image.Pt", i, i, p, image.Pt),
		unary("image.Rect", r, r, image.Rectangle.Canon), // its arguments lie like a rectangle
		dyadic("(image.Point).In", p, r, boolCodec, image.Point.In),
		dyadic("(image.Point).Add", p, p, p, image.Point.Add),
		unary("(image.Rectangle).Dx", r, i, image.Rectangle.Dx),
		unary("(image.Rectangle).Dy", r, i, image.Rectangle.Dy),
		unary("(image.Rectangle).Empty", r, boolCodec, image.Rectangle.Empty),
		dyadic("(image.Rectangle).Union", r, r, r, image.Rectangle.Union),
		dyadic("(image.Rectangle).Intersect", r, r, r, image.Rectangle.Intersect),
	}
}

// colorNatives returns the conversions between a color and the interface, and its method.
func colorNatives[C color.Color](name string, c codec[C], colors codec[color.Color]) []Native {
	name = "image/color." + name
	return []Native{
		unary("image/color.Color("+name+")", c, colors, func(x C) color.Color { return x }),
		unary("image/color.Color.("+name+")", colors, c, func(x color.Color) C { return x.(C) }),
		channels("("+name+").RGBA", c),
	}
}

func channels[C color.Color](name string, c codec[C]) Native {
	return Native{Name: name, call: func(w window) {
		r, g, b, a := c.get(w).RGBA()
		putFields(w, r, g, b, a)
	}}
}

func readers[I image.Image](recv string, img codec[I], colors codec[color.Color]) []Native {
	i := integerOf[int]()
	return []Native{triadic(recv+"At", img, i, i, colors, I.At), unary(recv+"Bounds", img, rectangleCodec, I.Bounds)}
}

func accessors[I draw.Image](recv string, img codec[I], colors codec[color.Color]) []Native {
	return append(readers(recv, img, colors), setter(recv+"Set", img, colors, I.Set))
}

// typedAccessors returns methods such as GrayAt and SetGray.
func typedAccessors[I, C any](name string, c codec[C], at func(*I, int, int) C, set func(*I, int, int, C)) []Native {
	recv, img, i := "(*image."+name+").", pointerTo[I](), integerOf[int]()
	return []Native{triadic(recv+name+"At", img, i, i, c, at), setter(recv+"Set"+name, img, c, set)}
}

func setter[I, C any](name string, img codec[I], c codec[C], set func(I, int, int, C)) Native {
	return Native{Name: name, call: func(w window) {
		to, p := img.get(w), getPoint(w.plus(1))
		w.remember(pixel(to, p))
		set(to, p.X, p.Y, c.get(w.plus(3)))
	}}
}

// pixel returns the bytes that setting a pixel overwrites.
func pixel(img any, p image.Point) []byte {
	var pix []byte
	var bounds image.Rectangle
	var offset, size int
	switch m := img.(type) {
	case *image.Gray:
		pix, bounds, offset, size = m.Pix, m.Rect, m.PixOffset(p.X, p.Y), 1
	case *image.Gray16:
		pix, bounds, offset, size = m.Pix, m.Rect, m.PixOffset(p.X, p.Y), 2
	case *image.RGBA:
		pix, bounds, offset, size = m.Pix, m.Rect, m.PixOffset(p.X, p.Y), 4
	case *image.NRGBA:
		pix, bounds, offset, size = m.Pix, m.Rect, m.PixOffset(p.X, p.Y), 4
	default:
		panic("an unknown type")
	}

	if !p.In(bounds) {
		return nil
	}
	return pix[offset : offset+size]
}
