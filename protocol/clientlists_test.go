package protocol

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
)

// changeField changes a random field of a struct, so that the test also covers fields that are added later.
func changeField(r *rand.Rand, pointer any) {
	v := reflect.ValueOf(pointer).Elem()
	switch f := v.Field(1 + r.IntN(v.NumField()-1)); f.Kind() {
	case reflect.Bool:
		f.SetBool(!f.Bool())
	case reflect.Slice:
		n := r.IntN(3)
		f.Set(reflect.MakeSlice(f.Type(), n, n))
	case reflect.Struct:
		changeField(r, f.Addr().Interface())
	default:
		f.Set(reflect.ValueOf(r.IntN(100)).Convert(f.Type()))
	}
}

func TestClientListsAreRestoredDespiteLosses(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var worker, leader ClientLists
	var members []Member
	var notes []Note
	deltas := 0
	for version := range uint64(3000) {
		if version%100 == 0 {
			members, notes = append(members, Member{Client: uint32(version)}), append(notes, Note{Client: uint32(version)})
		}
		members, notes = slices.Clone(members), slices.Clone(notes)
		for i := range notes {
			notes[i].Base, notes[i].Offers = version, nil
		}
		changeField(r, &members[r.IntN(len(members))])
		changeField(r, &notes[r.IntN(len(notes))])
		if r.IntN(30) == 0 {
			leader.Reset()
		}
		hello := Hello{Clients: members}
		received := worker.ShortenHello(hello)
		if !leader.RestoreHello(&received) {
			worker.Reset()
			continue
		}
		whole := Sync{Beat: Beat{Newest: Newest{Version: version}}, ID: ExchangeID{1, version}, Clients: notes}
		reply := leader.ShortenSync(&received, whole)
		if leader.RecordExchange(&received, &whole); r.IntN(30) == 0 {
			continue // the reply is lost
		}
		if reply.IsDelta && len(reply.Clients) <= 1 {
			deltas++
		}
		if !worker.RestoreSync(&hello, &reply) || !slices.Equal(received.Clients, members) ||
			string(Encode(reply.Clients)) != string(Encode(notes)) {
			t.Fatalf("exchange %d restores %+v and %+v, want %+v and %+v", version, received.Clients, reply.Clients, members, notes)
		}
		worker.RecordExchange(&hello, &reply)
	}
	if deltas < 1000 {
		t.Errorf("only %d replies were short", deltas)
	}
}
