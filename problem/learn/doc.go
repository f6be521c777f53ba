// Package learn is federated learning: the samples of a data set are divided among the clients,
// which train a network by local SGD.
//
// Package dataset reads or generates the samples, package partition divides them, and package
// network implements the models. This package runs a client's local training (local.go) and
// evaluates models (evaluate.go).
//
// The objective of client i is f_i(x) = mean over its samples of the cross-entropy + l2/2 ||x||^2.
package learn
