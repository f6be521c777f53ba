# The commands that people want. Each is a plain command, and works without make.

.PHONY: help build quick test long check bench docs

help: # list these commands
	@sed -n 's/^\([a-z]*\):.* # /  make \1	/p' Makefile

build: # build ./weir
	go build -o weir ./cmd/weir

quick: # format, vet, lint, and the default tests
	.ci/run lint test

test: # run the default tests; one package takes seconds: go test ./aggregate
	go test ./...

long: # run the long tests, and those on real data
	.ci/run long data

check: # run everything that CI runs, as far as this machine has the programs; .ci/run STEP runs one step
	.ci/run

bench: build # measure the simulator, compression and an update's way on this machine
	./weir bench sim
	./weir bench compress
	./weir bench path
	./weir bench methods

docs: # check the pages: links, the map of folders, layers, recipes
	WEIR_TESTS=full go test ./docs
