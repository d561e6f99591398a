package calc

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// numberNatives returns the natives of math and math/bits.
func numberNatives() []Native {
	f, i := floatCodec, integerOf[int]()
	u8, u32, u64 := integerOf[uint8](), integerOf[uint32](), integerOf[uint64]()

	return []Native{
		unary("math.Abs", f, f, math.Abs), unary("math.Sqrt", f, f, math.Sqrt),
		unary("math.Floor", f, f, math.Floor), unary("math.Ceil", f, f, math.Ceil),
		unary("math.Round", f, f, math.Round), unary("math.Trunc", f, f, math.Trunc),
		unary("math.Sin", f, f, math.Sin), unary("math.Cos", f, f, math.Cos), unary("math.Tan", f, f, math.Tan),
		unary("math.Asin", f, f, math.Asin), unary("math.Acos", f, f, math.Acos), unary("math.Atan", f, f, math.Atan),
		unary("math.Tanh", f, f, math.Tanh), unary("math.Exp", f, f, math.Exp),
		unary("math.Log", f, f, math.Log), unary("math.Log2", f, f, math.Log2), unary("math.Log10", f, f, math.Log10),
		dyadic("math.Max", f, f, f, math.Max), dyadic("math.Min", f, f, f, math.Min),
		dyadic("math.Pow", f, f, f, math.Pow), dyadic("math.Mod", f, f, f, math.Mod),
		dyadic("math.Hypot", f, f, f, math.Hypot), dyadic("math.Atan2", f, f, f, math.Atan2),
		unary("math.IsNaN", f, boolCodec, math.IsNaN), dyadic("math.IsInf", f, i, boolCodec, math.IsInf),
		unary("math.Inf", i, f, math.Inf),
		unary("math.Float64bits", f, u64, math.Float64bits), unary("math.Float64frombits", u64, f, math.Float64frombits),
		unary("math.Float32bits", float32Codec, u32, math.Float32bits),
		unary("math.Float32frombits", u32, float32Codec, math.Float32frombits),

		unary("math/bits.OnesCount", integerOf[uint](), i, bits.OnesCount),
		unary("math/bits.OnesCount8", u8, i, bits.OnesCount8),
		unary("math/bits.OnesCount32", u32, i, bits.OnesCount32),
		unary("math/bits.OnesCount64", u64, i, bits.OnesCount64),
		dyadic("math/bits.RotateLeft32", u32, i, u32, bits.RotateLeft32),
		dyadic("math/bits.RotateLeft64", u64, i, u64, bits.RotateLeft64),
	}
}

// binaryNatives returns the methods of the byte orders, whose receivers take no register.
func binaryNatives() (list []Native) {
	u16, u32, u64 := integerOf[uint16](), integerOf[uint32](), integerOf[uint64]()

	for i, order := range []binary.ByteOrder{binary.LittleEndian, binary.BigEndian} {
		recv := "(encoding/binary." + []string{"littleEndian", "bigEndian"}[i] + ")."
		list = append(list,
			unary(recv+"Uint16", bytesCodec, u16, order.Uint16), putter(recv+"PutUint16", 2, order.PutUint16),
			unary(recv+"Uint32", bytesCodec, u32, order.Uint32), putter(recv+"PutUint32", 4, order.PutUint32),
			unary(recv+"Uint64", bytesCodec, u64, order.Uint64), putter(recv+"PutUint64", 8, order.PutUint64),
		)
	}
	return list
}

func putter[T integer](name string, size int, put func([]byte, T)) Native {
	return Native{Name: name, call: func(w window) {
		b := bytesCodec.get(w)
		w.remember(b[:size])
		put(b, T(*w.plus(bytesCodec.width).number()))
	}}
}
