package config

import (
	"reflect"
	"testing"

	"weir/kind"
)

// For every choice of a kind, lookupField finds exactly the keys that kind.Walk visits.
func TestFieldAgreesWithWalk(t *testing.T) {
	for _, d := range allKeys() {
		if d.List() == nil {
			continue
		}
		for _, member := range d.List().Members {
			c, _ := resolve("", settings{d.Name: {location: location{rawValue: member.Name}}})
			visited := map[string]any{}
			kind.Walk(reflect.ValueOf(&c).Elem(), "", func(key string, _ *kind.Key, v reflect.Value) { visited[key] = v.Interface() })
			for _, key := range allKeys() {
				want, exists := visited[key.Name]
				if got, ok := lookupField(reflect.ValueOf(c), key.Name); ok != exists || ok && !reflect.DeepEqual(got.Interface(), want) {
					t.Errorf("%s=%s: field(%s) = %v, %v; want %v, %v", d.Name, member.Name, key.Name, got, ok, want, exists)
				}
			}
		}
	}
}
