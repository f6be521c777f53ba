// Package table parses delimited text tables in the dialects of pandas, R, Excel, LibreOffice,
// databases, Kaggle and UCI.
//
// Each stage has a file. The encoding is already UTF-8 (package bom).
//
//	lines.go   splits text into rows: line endings, quotes, limits
//	layout.go  detects the separator, titles and header from the first rows
//	number.go  parses a cell as a number, in the notation of its column
//	column.go  infers a column's type, decimal separator and unit
//	table.go   reads all rows, dropping trailing totals and remarks
//	rows.go    does the same for formats whose cells are already separated
//
// If a later row contradicts what was inferred from the first rows, the inference is repeated with
// all rows, and the file is read again.
package table
