package rt

import (
	"encoding/gob"
	"fmt"
	"reflect"
	"sync"
)

// Package gob finds the type in an interface by a registered name, and each name needs a type of
// its own. The mirror of a struct is unique. Other mirrors, such as the float64 of a type Celsius,
// get a box around them, which only scripts can decode.

// gobTypes has the script's registered types.
type gobTypes struct {
	byType sync.Map // *typeInfo -> gobType
	bySent sync.Map // reflect.Type -> gobType
}

type gobType struct {
	*typeInfo
	sent  reflect.Type // what package gob gets in an interface
	boxed bool
}

func (p *Program) gobMirrors() *mirrors { return p.mirrors("gob", true) }

func (p *Program) gobOverlays() map[string]any {
	return map[string]any{
		"Register":     func(v any) { p.registerGob(v, p.nameOf(Unwrap(v)), gob.Register) },
		"RegisterName": func(name string, v any) { p.registerGob(v, name, func(v any) { gob.RegisterName(name, v) }) },
	}
}

// registerGob registers the type of v under a name, or by compiled if the script has not declared
// it.
func (p *Program) registerGob(v any, name string, compiled func(any)) {
	t, _ := p.info(Unwrap(v))
	if t == nil || t.Path != "" || t.foreign(p) {
		compiled(Unwrap(v))
		return
	}

	w := p.gobMirrors()
	mirror, err := w.typ(t)
	if err != nil {
		panic(err)
	}

	g, target := gobType{typeInfo: t, sent: mirror}, t
	if t.Kind == reflect.Pointer {
		target, mirror = p.types[t.Elem], mirror.Elem()
	}
	if t.Boxed || w.stubType(target) != nil || mirror.Size() == 0 {
		tag := reflect.StructTag(fmt.Sprintf(`wake:"G%d"`, t.id))
		g.sent, g.boxed = reflect.StructOf([]reflect.StructField{{Name: "V", Type: g.sent, Tag: tag}}), true
	}

	gob.RegisterName(name, reflect.Zero(g.sent).Interface())
	p.gobs.byType.Store(t, g)
	p.gobs.bySent.Store(g.sent, g)
}

// sent returns what the package gets for the value v in an interface.
func (w *mirrors) sent(v any) (any, error) {
	mirror, err := w.of(v)
	t, _ := w.info(Unwrap(v))
	found, isRegistered := w.gobs.byType.Load(t)
	if err != nil || w.name != "gob" || !isRegistered || !found.(gobType).boxed {
		return mirror, err
	}

	box := reflect.New(found.(gobType).sent).Elem()
	box.Field(0).Set(reflect.ValueOf(mirror))
	return box.Interface(), nil
}

// received returns the script's value for what package gob has decoded into an interface.
func (w *mirrors) received(y reflect.Value) (any, error) {
	found, isRegistered := w.gobs.bySent.Load(y.Type())
	if !isRegistered {
		return y.Interface(), nil
	}

	g := found.(gobType)
	if g.boxed {
		y = y.Field(0)
	}
	x := reflect.New(w.rep(g.id)).Elem()
	err := w.in(g.typeInfo, x, y)
	return w.boxed(g.typeInfo, x), err
}
