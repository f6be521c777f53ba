package cli

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strconv"

	"weir/cli/console"
	"weir/cli/internal/display"
	"weir/cli/internal/runfolder"
	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/problem/learn"
	"weir/problem/learn/dataset"
	"weir/report"
)

type applyCmd struct {
	Model string `arg:"" help:"A run's folder, or a model file."`
	Table string `arg:"" help:"The table: CSV, Parquet, JSON Lines or a workbook. It needs no labels."`
	trainedFlags
	Keep []string `sep:"none" placeholder:"COLUMN" help:"Copy this column of the table to the output, such as an ID. May be repeated."`
	Out  string   `short:"o" placeholder:"FILE" help:"Write to this new file (default: standard output)."`
	JSON bool     `name:"json" help:"Write JSON in place of CSV."`
}

func (applyCmd) Help() string {
	return `Applies a built-in model to the rows of a table, with the columns, categories and scaling of its training data. Columns are
matched by name, in any order. The output has a row for each row of the table: the predicted class and the probability of each
class, or the predicted number.

Examples:

  weir apply runs/first new.csv
  weir apply runs/first/models/best.safetensors new.parquet --keep patient -o predicted.csv`
}

// Run writes the predictions.
func (c *applyCmd) Run(term console.Terminal) error {
	if c.Out != "" && runfolder.PathExists(c.Out, "") {
		return console.Usagef("--out %s: exists already: choose another name, or remove the file", c.Out)
	}
	m, err := c.locateModel(c.Model)
	if err != nil {
		return err
	}
	trained, x, err := m.openBuiltIn()
	if err != nil {
		return err
	}
	rows, err := trained.ReadRows(c.Table, c.Keep)
	if err != nil {
		return console.Usagef("%v", err)
	}
	if i := slices.IndexFunc(rows.Kept, func(cells []string) bool { return cells == nil }); i >= 0 {
		return console.Usagef("--keep %s: %s has no such column", c.Keep[i], c.Table)
	}
	rows.AlignWithFile()
	printNotes(term, c.Table, rows.Notes)
	output := predictionOutput{rows, c.Keep, trained.Preprocessing.Classes, trained.Predictor(x)}
	write := output.writeCSV
	if c.JSON {
		write = output.writeJSON
	}
	if c.Out == "" {
		return write(term.Out)
	}
	return atomicfile.Write(c.Out, write)
}

func printNotes(term console.Terminal, table string, notes []string) {
	for _, note := range notes {
		fmt.Fprintf(term.Err, "weir: warning: %s: %s\n", table, display.ReplaceUnprintable(note))
	}
}

// predictionOutput writes a model's predictions for the rows of a table.
type predictionOutput struct {
	rows      *dataset.Rows
	keptNames []string
	classes   []string // empty for regression
	predict   func([]float32) learn.Prediction
}

func (o predictionOutput) writeCSV(out io.Writer) error {
	w, header := csv.NewWriter(out), append(slices.Clone(o.keptNames), "prediction")
	for _, class := range o.classes {
		header = append(header, "probability_"+class)
	}
	write := func(cells []string) error {
		for i := range cells {
			cells[i] = report.EscapeFormula(cells[i])
		}
		if len(cells) == 1 && cells[0] == "" { // readers skip an empty line, which would shift the later rows
			cells[0] = "NaN"
		}
		return w.Write(cells)
	}
	err := write(header)
	for i := 0; i < len(o.rows.Inputs) && err == nil; i++ {
		cells := make([]string, len(header))
		for k, kept := range o.rows.Kept {
			cells[k] = kept[i]
		}
		if inputs, results := o.rows.Inputs[i], cells[len(o.keptNames):]; inputs != nil {
			p := o.predict(inputs)
			if results[0] = strconv.FormatFloat(p.Value, 'g', -1, 64); len(o.classes) > 0 {
				results[0] = o.classes[p.Class]
			}
			for k, probability := range p.Probabilities {
				results[1+k] = strconv.FormatFloat(probability, 'g', 7, 64)
			}
		}
		err = write(cells)
	}
	w.Flush()
	if err == nil {
		err = w.Error()
	}
	return err
}

func (o predictionOutput) writeJSON(out io.Writer) error {
	result := struct {
		Classes       []string            `json:"classes,omitempty"`
		Prediction    []any               `json:"prediction"`              // null for a row that was left out
		Probabilities []any               `json:"probabilities,omitempty"` // by row and class
		Kept          map[string][]string `json:"kept,omitempty"`
	}{Classes: o.classes, Prediction: make([]any, len(o.rows.Inputs)), Kept: map[string][]string{}}
	if len(o.classes) > 0 {
		result.Probabilities = make([]any, len(o.rows.Inputs))
	}
	for i, inputs := range o.rows.Inputs {
		if inputs == nil {
			continue
		}
		if p := o.predict(inputs); len(o.classes) > 0 {
			result.Prediction[i], result.Probabilities[i] = o.classes[p.Class], p.Probabilities
		} else {
			result.Prediction[i] = p.Value
		}
	}
	for k, name := range o.keptNames {
		result.Kept[name] = o.rows.Kept[k]
	}
	text, err := json.Marshal(result)
	if err == nil {
		_, err = out.Write(append(text, '\n'))
	}
	return err
}
