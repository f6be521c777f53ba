package privacy

import "sync"

// noiseTileLen is the number of parameters that share a random stream.
const noiseTileLen = 4096

// Draws holds the fresh noise of one version, in grid steps. Each tile is drawn once, by the
// goroutine that needs it first, so drawing ahead changes no result.
type Draws struct {
	key     Key
	version uint64
	values  []int64
	drawn   []sync.Once // by tile
}

// newDraws returns the draws of a version, which will overwrite values.
func newDraws(key Key, version uint64, values []int64) *Draws {
	return &Draws{key, version, values, make([]sync.Once, (len(values)+noiseTileLen-1)/noiseTileLen)}
}

// Fill draws all tiles, unless isCancelled returns true first. It may run concurrently with any
// method of the Mechanism. It begins at the last tile, so that it shares the work with a Release
// that begins meanwhile.
func (d *Draws) Fill(isCancelled func() bool) {
	for i := len(d.drawn) - 1; i >= 0 && !isCancelled(); i-- {
		d.drawTile(i)
	}
}

// drawTile returns the values of tile i, and draws them if nobody has.
func (d *Draws) drawTile(i int) []int64 {
	tile := d.values[i*noiseTileLen : min((i+1)*noiseTileLen, len(d.values))]
	d.drawn[i].Do(func() {
		stream := d.key.newStream(d.version, uint64(i))
		for j := range tile {
			tile[j] = drawNormal(stream)
		}
	})
	return tile
}

// retire ends all drawing, and returns the buffer for reuse.
func (d *Draws) retire() []int64 {
	for i := range d.drawn {
		d.drawn[i].Do(func() {})
	}
	return d.values
}
