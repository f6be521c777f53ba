package quorum

import "testing"

// A folder from before the founding may be an old copy of one that has voted since.
func TestAnEarlierFolderFoundsOnlyIfNobodyWasElected(t *testing.T) {
	m := new(membership)
	m.self.Node = "a"
	b, c, elected := handshakeReply{}, handshakeReply{}, handshakeReply{}
	b.Folder, c.Folder, elected.Folder, elected.Stands.Last.Index = "2", "3", "3", 2
	for name, test := range map[string]struct {
		answers           map[string]handshakeReply
		mayFound, isKnown bool
	}{
		"all founders answer":           {map[string]handshakeReply{"b": b, "c": c}, true, true},
		"a founder is silent":           {map[string]handshakeReply{"b": b}, false, false},
		"a founder has lost its folder": {map[string]handshakeReply{"b": b, "c": {}}, false, false},
		"a founder has had a leader":    {map[string]handshakeReply{"b": b, "c": elected}, false, true},
	} {
		mayFound, isKnown := m.confirmFounding(map[string]string{"a": "1", "b": "2", "c": "3"}, test.answers)
		if mayFound != test.mayFound || isKnown != test.isKnown {
			t.Errorf("%s: may found: %v, is known: %v", name, mayFound, isKnown)
		}
	}
}
