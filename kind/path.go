package kind

import (
	"reflect"
)

// Path is the path of a file or folder. A relative path in a config is resolved against the folder
// of the config file. The machines of a run need to agree only on its base name.
type Path string

// Move implements Located.
func (p *Path) Move(to func(path string) string) {
	if *p != "" {
		*p = Path(to(string(*p)))
	}
}

// Located is implemented by values that are, or contain, a file path.
type Located interface {
	// Move rewrites the path with the function to. It does nothing if the value has no path.
	Move(to func(path string) string)
}

// IsLocated reports whether the key's value holds a file path, that is, implements Located.
func (k *Key) IsLocated() bool {
	return reflect.PointerTo(k.Type).Implements(reflect.TypeFor[Located]())
}
