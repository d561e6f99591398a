package rt

import "reflect"

// Keys iterates over the keys of a map in batches of growing size.
type Keys struct {
	it *reflect.MapIter
	n  int
}

// More advances to the next entry. It is for maps whose keys may be NaN, and so cannot be looked
// up.
func (k *Keys) More() bool { return k.it.Next() }

// maxKeys limits a batch.
const maxKeys = 1000

func (k *Keys) next(t reflect.Type) reflect.Value {
	k.n = min(2*k.n+4, maxKeys)
	keys := reflect.MakeSlice(t, 0, k.n)
	for k.it != nil && keys.Len() < k.n {
		if !k.it.Next() {
			k.it = nil // an exhausted iterator must not be advanced
			break
		}
		keys = reflect.Append(keys, k.it.Key())
	}
	return keys
}

// cloneMap copies a map that is in an interface.
func cloneMap(m any) any {
	v := reflect.ValueOf(m)
	if v.Kind() == reflect.Struct { // a box
		b := reflect.New(v.Type()).Elem()
		b.Field(0).Set(reflect.ValueOf(cloneMap(v.Field(0).Interface())))
		return b.Interface()
	}
	if v.IsNil() {
		return m
	}
	c := reflect.MakeMapWithSize(v.Type(), v.Len())
	for it := v.MapRange(); it.Next(); {
		c.SetMapIndex(it.Key(), it.Value())
	}
	return c.Interface()
}
