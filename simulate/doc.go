// Package simulate is a discrete-event simulator: it runs an experiment on a virtual clock. It uses
// the same ledger, model, local training and data as a cluster, but no network.
//
// One goroutine, the event loop, owns all state. It takes the next event in virtual time, applies
// it to the ledger.Machine, and turns the decisions into new events. The duration of work and of
// transfers follows from the config, never from real time. So the arrival of an update is known
// before the update is computed.
//
// A pool with one goroutine per core computes the updates, earliest needed first. The loop waits
// only for the update that arrives next, and helps meanwhile. A round depends only on its client,
// its number and its base version, so results are bit-identical on any number of cores.
//
// # A round
//
// A client's round goes through these steps:
//
//  1. assign    executeDecision: the ledger selects the client, after an update or a tick
//  2. download  sendModel: the client downloads the newest version over its simulated link
//  3. train     workspace.train: the local steps run on one core of the pool
//  4. encode    workspace.encode: the update is compressed, with error feedback
//  5. upload    handleEvent: the update arrives after its simulated transfer time
//  6. admit     handleArrival: the ledger admits or refuses it; a full window makes a version
//  7. evaluate  recordVersion: the version is evaluated and recorded while later rounds train
//
// A client can drop out at any step, and registers again when it returns. That is plainRounds. With
// local.pipeline, newRun chooses pipelinedRounds, whose clients start a round while earlier updates
// travel.
//
// # Memory
//
// The simulator holds one vector for every version that an active client trains from, one update
// for every finished round that has not arrived (two with a pipeline), and a few dozen bytes for
// every idle client.
package simulate
