// Package display formats what commands show on a terminal: progress lines, tables, and text from
// other machines, which must not move the cursor or run in a shell.
package display
