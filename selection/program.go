package selection

import "weir/kind"

// ByProgram is the rule that asks a user's program which clients train next. The struct holds only the
// settings: the ledger leaves its free slots open, and the simulator or the leader calls the program.
type ByProgram struct {
	Name    string         `yaml:"name" doc:"name of the selection function in summaries and reports"`
	Command []string       `yaml:"command" example:"[python, choose.py]" doc:"command line of the selection program; by default problem.command"`
	Folder  kind.Path      `yaml:"folder" method:"-" doc:"working directory of the selection program; by default the config's folder"`
	Args    map[string]any `yaml:"args" doc:"hyperparameters of the selection function"`
	Timeout kind.Duration  `yaml:"timeout" method:"-" doc:"timeout for one selection, after which the program counts as hung; 0 is no limit"`
}

var programKind = kind.Kind[Rule]{Name: "program", Doc: "custom selection function, written in Python", Default: ByProgram{Folder: "."}}

// New implements Rule. The ledger never calls this Selector.
func (ByProgram) New() Selector { return &uniformSelector{} }

// UsesProgram reports whether the clients are selected outside the ledger.
func (c Config) UsesProgram() bool {
	switch c.Rule.(type) {
	case ByProgram, Program:
		return true
	}
	return false
}

// The first columns of a Request's table. Each metric that the clients report has a further one.
const (
	IdleColumn     = iota // 1 if the client can start a round now, otherwise 0
	PresentColumn         // 1 if the client is connected, otherwise 0
	SamplesColumn         // the size of its dataset; 0 if it is retired
	RoundsColumn          // how often it was selected
	VersionColumn         // the newest version when it was last selected; -1 if never
	LossColumn            // Client.Loss
	RMSColumn             // Client.RMS
	DurationColumn        // Client.Duration
	FixedColumns
)

// Request asks a program to select clients.
type Request struct {
	Call    uint64 // the number of this call in the run, from 1
	Changes uint64 // identifies the ledger's state, which may change during the call
	Seed    uint64 // the run's seed
	Version uint64 // the newest version
	Count   int    // the largest number of clients to select
	MayWait bool   // the run goes on if no client is selected
	Clients int
	Table   []float64 // column by column, with one value for each client
	Metrics []string  // the names of the columns after FixedColumns
	State   []byte    // what the previous call returned
}

// Column returns a column of the table.
func (r *Request) Column(index int) []float64 { return r.Table[index*r.Clients:][:r.Clients] }

// Pick is a client that a program has selected. Choice describes the other fields.
type Pick struct {
	Client             uint32
	Score, Probability float64
}

// Program is a running selection program. Its result depends on the request alone. A Rule may
// implement Program itself, to keep state: it is then called in place of its Selector.
type Program interface {
	Select(r *Request) (picks []Pick, state []byte, err error)
}
