package coordinator

// Only workers of release 0.1.0 need this file.

// findPart splits the download into parts at frame boundaries, and returns the range of part k and
// the number of parts. Workers of the first release download in such parts.
func (s *cachedDownload) findPart(k int) (offset, count, parts int) {
	if s.frameEnds == nil {
		s.frameEnds = appendFrameEnds(nil, s.frames)
	}
	begin := 0
	for i, end := range s.frameEnds {
		if i+1 < len(s.frameEnds) && s.frameEnds[i+1]-begin <= maxDownloadPartBytes {
			continue
		}
		if parts == k {
			offset, count = begin, end-begin
		}
		begin, parts = end, parts+1
	}
	return offset, count, max(parts, 1)
}
