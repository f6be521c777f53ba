package trainer

import (
	"errors"
	"strings"
	"testing"

	"weir/internal/build"
	"weir/internal/json"
)

func TestAPythonPackageOfAnotherReleaseIsRefused(t *testing.T) {
	const ofPackage = `"language": "Python 3.14.0", "vectors": "shared", "personal": true, "statistics": true, `
	for fields, want := range map[string]string{
		ofPackage + `"libraries": {"weir": "` + build.Number + `"}`:                       "",
		ofPackage + `"libraries": {"weir": "9.9.9"}`:                                      "its Python package is weir 9.9.9, and cannot work with",
		ofPackage + `"libraries": {"numpy": "2.3"}`:                                       "its Python package is an earlier release of weir",
		`"language": "Python 3.14.0", "vectors": "shared", "libraries": {"numpy": "2.3"}`: "", // a trainer without the package
		`"language": 7, "vectors": "stream", "libraries": ["any"]`:                        "",
	} {
		var h helloMessage
		if err := json.Unmarshal([]byte("{"+fields+"}"), &h); err != nil {
			t.Fatal(err)
		}
		err := h.checkPackageRelease()
		if want == "" && err != nil || want != "" && (!errors.Is(err, ErrUnsupported) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got %v, want %q", fields, err, want)
		}
	}
}
