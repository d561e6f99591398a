package rt

import (
	"fmt"
	"os"
	"reflect"
)

// start runs f in a goroutine. A panic prints its position and ends the process.
func (p *Program) start(f func()) {
	go func() {
		returned := false
		defer func() {
			if v := recover(); !returned {
				text, where := p.Panicked(v)
				fmt.Fprint(os.Stderr, where)
				panic(text)
			}
		}()
		f()
		returned = true
	}()
}

func send(c, v any) {
	ch := reflect.ValueOf(c)
	ch.Send(element(ch, v))
}

// element returns v as a value of the channel's element type.
func element(ch reflect.Value, v any) reflect.Value {
	if v == nil && ch.IsValid() {
		return reflect.Zero(ch.Type().Elem())
	}
	return reflect.ValueOf(v)
}

// Selector is one execution of a select statement.
type Selector struct {
	cases  []reflect.SelectCase
	chosen int
	value  reflect.Value
}

// Send adds a case that sends v.
func (s *Selector) Send(c, v any) {
	ch := reflect.ValueOf(c)
	s.cases = append(s.cases, reflect.SelectCase{Dir: reflect.SelectSend, Chan: ch, Send: element(ch, v)})
}

// Recv adds a case that receives from c.
func (s *Selector) Recv(c any) {
	s.cases = append(s.cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(c)})
}

// Run returns the index of the chosen case and whether it received a value. If blocking is false
// and no case is ready, the index is -1.
func (s *Selector) Run(blocking bool) (int, bool) {
	n := len(s.cases)
	if !blocking {
		s.cases = append(s.cases, reflect.SelectCase{Dir: reflect.SelectDefault})
	}
	i, v, ok := reflect.Select(s.cases)
	if i == n {
		i, ok = -1, false
	}
	s.chosen, s.value = i, v
	return i, ok
}

// received returns the value that case i received, or zero if that case was not chosen.
func (s *Selector) received(i int, t reflect.Type) reflect.Value {
	if s.chosen != i || !s.value.IsValid() {
		return reflect.Zero(t)
	}
	return s.value
}
