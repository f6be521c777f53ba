// Package budget keeps the durable account of a record-level privacy budget.
//
// An account is one append-only file. Its first line fixes the Rényi order, and every other line is
// the charge for one round. A charge is on disk before its round begins, and is never refunded: a
// round that was cancelled or refused may still have been seen. Each line starts with a checksum of
// all lines so far, so damage is noticed. An old copy of the file is not noticed, and undercounts.
package budget

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"weir/internal/atomicfile"
	"weir/internal/json"
	"weir/privacy"
)

const (
	formatVersion     = 1
	lockTimeout       = 30 * time.Second
	lockRetryInterval = 2 * time.Millisecond
	maxLineBytes      = 4096
	checksumBytes     = len("01234567 ")
)

var (
	// ErrExhausted is returned by Charge if the round costs more than is left.
	ErrExhausted = errors.New("the privacy budget is used up")
	// ErrDamaged is returned for a file whose charges cannot be trusted.
	ErrDamaged = errors.New("the account of the privacy budget is damaged")
)

// Budget is a limit on the privacy loss of one item, and the file that has its account. Epsilon and
// Delta may differ from those with which the file was created: the order and the charges stay.
type Budget struct {
	File    string  `json:"file"`
	Epsilon float64 `json:"epsilon"`
	Delta   float64 `json:"delta"`
}

// Payer names the round that a charge is for.
type Payer struct {
	Run    string `json:"run"`
	Client uint32 `json:"client"`
	Round  uint64 `json:"round"`
}

// header is the first line of an account. Epsilon and Delta record why the order was chosen.
type header struct {
	Format  int       `json:"format"`
	Time    time.Time `json:"time"`
	Order   int       `json:"order"`
	Epsilon float64   `json:"epsilon"`
	Delta   float64   `json:"delta"`
}

type charge struct {
	Time time.Time `json:"time"`
	Payer
	Cost float64 `json:"cost"`
}

// Account is the state of a budget. All amounts are Rényi divergences of its order.
type Account struct {
	Order     int
	Allowance float64
	Spent     float64
	Runs      []RunTotal // in the order of their first charges

	format   int
	size     int64  // of the file
	checksum uint32 // of the file's last line
}

// RunTotal is the sum of one run's charges.
type RunTotal struct {
	Run    string
	Rounds int
	Cost   float64
}

// SpentBy returns the sum of a run's charges.
func (a *Account) SpentBy(run string) float64 {
	if i := a.findRun(run); i >= 0 {
		return a.Runs[i].Cost
	}
	return 0
}

// CanAfford reports whether a cost is within what is left.
func (a *Account) CanAfford(cost float64) bool { return a.Spent+cost <= a.Allowance }

func (a *Account) findRun(run string) int {
	return slices.IndexFunc(a.Runs, func(t RunTotal) bool { return t.Run == run })
}

// Create writes an account without charges, unless the file exists. It reports whether it did.
func (b Budget) Create(ctx context.Context) (created bool, err error) {
	err = b.withLock(ctx, func() error {
		if _, err := os.Lstat(b.File); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		line, err := encodeLine(0, header{formatVersion, now(), privacy.BestOrder(b.Epsilon, b.Delta), b.Epsilon, b.Delta})
		if err != nil {
			return err
		}
		created = true
		return atomicfile.WriteBytes(b.File, line)
	})
	return created && err == nil, err
}

// Read returns the account. The error matches fs.ErrNotExist if there is no file.
func (b Budget) Read(ctx context.Context) (a Account, err error) {
	err = b.withFile(ctx, os.O_RDONLY, func(f *os.File) error {
		a, err = b.parse(f)
		return err
	})
	return a, err
}

// ReadFor is Read for the run with the given plan. An account without charges takes the plan's order
// if it cannot pay for the run at its own. Nothing has been spent then, so the order is still fixed in
// advance.
func (b Budget) ReadFor(ctx context.Context, plan *privacy.SamplePlan) (Account, error) {
	a, err := b.Read(ctx)
	if err == nil && plan != nil {
		b.adoptOrder(&a, plan)
	}
	return a, err
}

// adoptOrder changes the order of a as ReadFor describes, and reports whether it did.
func (b Budget) adoptOrder(a *Account, plan *privacy.SamplePlan) bool {
	rounds, allowance := float64(plan.Rounds), privacy.Allowance(b.Epsilon, b.Delta, plan.Order)
	if len(a.Runs) > 0 || a.CanAfford(rounds*plan.RoundCost(a.Order)) || !(rounds*plan.RoundCost(plan.Order) <= allowance) {
		return false
	}
	a.Order, a.Allowance = plan.Order, allowance
	return true
}

// Charge pays for one round of a plan. The round may begin only if Charge returns nil.
func (b Budget) Charge(ctx context.Context, plan *privacy.SamplePlan, payer Payer) error {
	return b.withFile(ctx, os.O_RDWR|os.O_APPEND, func(f *os.File) error {
		a, err := b.parse(f)
		if err != nil {
			return err
		}
		hasNewOrder := b.adoptOrder(&a, plan)
		c := charge{now(), payer, plan.RoundCost(a.Order)}
		if !a.CanAfford(c.Cost) {
			return fmt.Errorf("%s: %w", b.File, ErrExhausted)
		}
		if hasNewOrder {
			return b.rewriteAccount(a.Order, c)
		}
		line, err := encodeLine(a.checksum, c)
		if err != nil {
			return err
		}
		if _, err := f.Write(line); err != nil { // a full disk must not leave half a line
			return errors.Join(err, f.Truncate(a.size))
		}
		return f.Sync()
	})
}

// rewriteAccount replaces an account without charges by one with another order and its first charge.
func (b Budget) rewriteAccount(order int, first charge) error {
	head, err := encodeLine(0, header{formatVersion, now(), order, b.Epsilon, b.Delta})
	if err != nil {
		return err
	}
	line, err := encodeLine(crc32.ChecksumIEEE(head[checksumBytes:len(head)-1]), first)
	if err != nil {
		return err
	}
	return atomicfile.WriteBytes(b.File, append(head, line...))
}

func now() time.Time { return time.Now().UTC().Truncate(time.Second) }

// withLock calls do while no other process or goroutine uses the account.
func (b Budget) withLock(ctx context.Context, do func() error) error {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	lock := flock.New(b.File + ".lock")
	if _, err := lock.TryLockContext(ctx, lockRetryInterval); err != nil {
		return errors.Join(fmt.Errorf("locking %s: %w", b.File, err), lock.Close())
	}
	return errors.Join(do(), lock.Close())
}

func (b Budget) withFile(ctx context.Context, flag int, do func(*os.File) error) error {
	return b.withLock(ctx, func() error {
		f, err := os.OpenFile(b.File, flag, 0)
		if err != nil {
			return fmt.Errorf("opening the account of the privacy budget: %w", err)
		}
		return errors.Join(do(f), f.Close())
	})
}

// encodeLine returns the line for v that follows a line with the given checksum.
func encodeLine(previous uint32, v any) ([]byte, error) {
	text, err := json.Marshal(v)
	if err == nil && checksumBytes+len(text) >= maxLineBytes {
		err = errors.New("the run's name is too long for the account of the privacy budget")
	}
	return fmt.Appendf(nil, "%08x %s\n", crc32.Update(previous, crc32.IEEETable, text), text), err
}

func (b Budget) parse(file io.Reader) (a Account, err error) {
	in := bufio.NewReaderSize(file, maxLineBytes)
	for number := 1; ; number++ {
		line, err := in.ReadSlice('\n')
		switch {
		case errors.Is(err, io.EOF) && len(line) == 0 && number > 1:
			a.Allowance = privacy.Allowance(b.Epsilon, b.Delta, a.Order)
			return a, nil
		case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, bufio.ErrBufferFull):
			return Account{}, err
		case err != nil || !a.addLine(line):
			if a.format > formatVersion {
				return Account{}, fmt.Errorf("%s has privacy account format %d, which a later weir wrote: upgrade", b.File, a.format)
			}
			return Account{}, fmt.Errorf("%s:%d: %w; if a power failure has cut off the last line, remove that line", b.File, number, ErrDamaged)
		}
	}
}

// addLine applies the file's next line, and reports whether the line is valid.
func (a *Account) addLine(line []byte) bool {
	if len(line) <= checksumBytes {
		return false
	}
	text := line[checksumBytes : len(line)-1]
	a.size, a.checksum = a.size+int64(len(line)), crc32.Update(a.checksum, crc32.IEEETable, text)
	if string(line[:checksumBytes]) != fmt.Sprintf("%08x ", a.checksum) {
		return false
	}
	if a.Order == 0 {
		var h header
		err := json.Unmarshal(text, &h)
		a.Order, a.format = h.Order, h.Format
		return err == nil && h.Format == formatVersion && h.Order >= privacy.MinOrder && h.Order <= privacy.MaxOrder
	}
	var c charge
	if json.Unmarshal(text, &c) != nil || !(c.Cost >= 0) {
		return false
	}
	i := a.findRun(c.Run)
	if i < 0 {
		i, a.Runs = len(a.Runs), append(a.Runs, RunTotal{Run: c.Run})
	}
	a.Spent += c.Cost
	a.Runs[i].Rounds++
	a.Runs[i].Cost += c.Cost
	return true
}
