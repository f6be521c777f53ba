package launch

import (
	"fmt"
	"testing"

	"weir/internal/suite"
)

func TestALinkIsMeasured(t *testing.T) {
	address, served := fmt.Sprint("127.0.0.1:", suite.ReservePort(t)), make(chan error)
	go func() { served <- ServeLinkTest(t.Context(), address, 1) }()
	if rate, err := MeasureLink(t.Context(), address); err != nil || rate <= 0 || <-served != nil {
		t.Errorf("got %g bytes a second (%v)", rate, err)
	}
}
