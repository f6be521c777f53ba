package display

import (
	"testing"
)

func TestLaTeXKeepsTextAsText(t *testing.T) {
	got := FormatLaTeX([][]string{{"run", "test_accuracy", "[bytes]"}, {`a&b \input{x}`, "84% ± 1", "3 MB"}})
	want := `\begin{tabular}{lr}
\toprule
run & a\&b \textbackslash{}input\{x\} \\
\midrule
test\_accuracy & 84\% $\pm$ 1 \\
{[}bytes] & 3 MB \\
\bottomrule
\end{tabular}
`
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestMarkdownKeepsTextInItsCell(t *testing.T) {
	if got, want := formatMarkdown([][]string{{"run"}, {"a|b"}}), "| run |\n|---|\n| a\\|b |\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
