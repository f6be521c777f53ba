package launch

import (
	"errors"
	"os"

	"weir/python"
)

// PackageFolder holds weir's Python package in a machine's folder of a launch. By this name, weir and other
// libraries tell it from the user's code.
const PackageFolder = "site-packages"

// UnpackPackage replaces dir by a folder from which Python imports the package of this build.
func UnpackPackage(dir string) error {
	staging := dir + ".new"
	if err := errors.Join(os.RemoveAll(staging), os.CopyFS(staging, python.Files), os.RemoveAll(dir)); err != nil {
		return err
	}
	return os.Rename(staging, dir)
}
