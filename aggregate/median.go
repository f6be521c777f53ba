package aggregate

// Median maintains the upper median of the clients' newest norms, for Arrival. Unlike in Norms, a
// norm of 0 counts: otherwise attackers alone would set the median of a tensor that honest clients
// leave unchanged. The zero value is ready to use.
type Median struct {
	norms  runningMedian
	newest []NormCode // by client; trailing clients without a norm are omitted
}

// zeroNormCode is the NormCode that decodes to 0, and still counts as a norm.
const zeroNormCode NormCode = 1

// Observe records a client's newest norm. It returns the median, and the number of clients that the
// median covers.
func (m *Median) Observe(client int, norm float64) (median float64, clients int) {
	m.Set(client, max(zeroNormCode, encodeNorm(norm)))
	return m.norms.median().decode(), m.Clients()
}

// Clients returns the number of clients that have a norm.
func (m *Median) Clients() int { return int(m.norms.clientCount) }

// Code returns a client's newest norm for a snapshot, or 0 if the client has none.
func (m *Median) Code(client int) NormCode {
	if client >= len(m.newest) {
		return 0
	}
	return m.newest[client]
}

// Set replaces a client's newest norm by a result of Code, and reports whether that is valid.
func (m *Median) Set(client int, code NormCode) bool {
	if code >= numNormCodes {
		return false
	}
	if last := m.Code(client); code != last {
		m.newest = append(m.newest, make([]NormCode, max(0, client+1-len(m.newest)))...)
		m.norms.replace(last, code)
		m.newest[client] = code
	}
	return true
}
