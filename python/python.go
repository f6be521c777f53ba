// Package python embeds the Python package weir, which weir run gives to its machines.
package python

import "embed"

// Files has the folder weir. A pattern for that whole folder would skip names that begin with an underscore, or take bytecode.
//
//go:embed weir/py.typed weir/*.py weir/*/*.py
var Files embed.FS
