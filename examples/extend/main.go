// Command extend is weir with custom algorithms. Each file registers one kind, which a config
// selects like a built-in kind, and which works in simulations and on clusters.
package main

import "weir/cli"

func main() { cli.Main() }
