package sim

import (
	"reflect"
	"time"
)

// A Checkpoint is a state of a Cluster to which it can go back.
//
// A cluster can't be copied, because its future events are closures that point to its nodes. So a checkpoint notes the
// value of every variable that the cluster reaches, also inside the cores, and Restore writes each one back to where it
// was. It doesn't see into closures. What only a closure reaches must not change.
type Checkpoint struct {
	undo []func()
}

// Checkpoint notes the present state. The effort depends on the length of the logs, but not on the time.
func (c *Cluster) Checkpoint() *Checkpoint {
	w := walker{seen: map[any]bool{}}
	w.walk(reflect.ValueOf(c))
	return &w.Checkpoint
}

// Restore takes the cluster back to the checkpoint. It works any number of times.
func (p *Checkpoint) Restore() {
	for _, undo := range p.undo {
		undo()
	}
}

// A walker makes a checkpoint.
type walker struct {
	Checkpoint
	seen map[any]bool // pointers
}

// walk notes the variables that a value refers to. The caller has noted the value itself.
func (w *walker) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		w.walkPointer(v)
	case reflect.Interface:
		w.walk(v.Elem())
	case reflect.Struct:
		w.walkStruct(v)
	case reflect.Array:
		w.walkElements(v)
	case reflect.Slice:
		w.walkSlice(v)
	case reflect.Map:
		w.walkMap(v)
	}
}

func (w *walker) walkPointer(v reflect.Value) {
	if v.IsNil() || w.seen[v.Interface()] {
		return
	}
	w.seen[v.Interface()] = true

	variable := v.Elem()
	old := copyOf(variable)
	w.undo = append(w.undo, func() { variable.Set(old) })
	w.walk(old)
}

func (w *walker) walkStruct(v reflect.Value) {
	if v.Type() == reflect.TypeFor[time.Time]() {
		return // its time zone belongs to the whole program
	}
	if !v.CanAddr() {
		v = copyOf(v)
	}

	for i := range v.NumField() {
		field := v.Field(i)
		w.walk(reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem()) // as if it were exported
	}
}

func (w *walker) walkSlice(v reflect.Value) {
	if v.Len() == 0 {
		return
	}

	old := reflect.MakeSlice(v.Type(), v.Len(), v.Len())
	reflect.Copy(old, v)
	w.undo = append(w.undo, func() { reflect.Copy(v, old) })
	w.walkElements(old)
}

func (w *walker) walkElements(v reflect.Value) {
	if v.Type().Elem().Kind() == reflect.Uint8 {
		return // bytes are many, and refer to nothing
	}

	for i := range v.Len() {
		w.walk(v.Index(i))
	}
}

func (w *walker) walkMap(v reflect.Value) {
	var keys, values []reflect.Value
	for key, value := range v.Seq2() {
		keys = append(keys, key)
		values = append(values, value)
		w.walk(value)
	}

	w.undo = append(w.undo, func() {
		v.Clear()
		for i, key := range keys {
			v.SetMapIndex(key, values[i])
		}
	})
}

// copyOf returns a new variable with the same value.
func copyOf(v reflect.Value) reflect.Value {
	variable := reflect.New(v.Type()).Elem()
	variable.Set(v)
	return variable
}
