"""The data and the model: logistic regression on synthetic patients."""

import numpy as np

FEATURES = 50
TRUE_WEIGHTS = np.random.default_rng(0).normal(size=FEATURES)


def load_patients(seed, count):
    """Returns the features and labels of patients from one population, which the seed selects."""
    rng = np.random.default_rng(seed)
    x = rng.normal(rng.normal(0, 0.3, FEATURES), size=(count, FEATURES))
    return x, x @ TRUE_WEIGHTS + rng.logistic(size=count) > 0


def load_clinic(number):
    """Returns a clinic's training and validation data. Clinics have different sizes."""
    x, y = load_patients([1, number], 100 * (1 + number % 4))
    return (x[20:], y[20:]), (x[:20], y[:20])


def train(weights, x, y, lr, steps):
    """Returns the weights after some steps of gradient descent."""
    for _ in range(steps):
        weights = weights - lr * x.T @ (1 / (1 + np.exp(-x @ weights)) - y) / len(y)
    return weights


def measure(weights, x, y):
    """Returns the mean cross-entropy and the accuracy."""
    score = x @ weights
    return float(np.mean(np.logaddexp(0, score) - y * score)), float(np.mean((score > 0) == y))
