"""Runs a Flower app as a weir trainer: docs/flower.md.

`weir sim APP` starts `python -m weir.flower` in the app's folder, in these roles:

    plan     derives the run's config from the ServerApp (plan.py)
    trainer  passes the strategy's messages to the ClientApp (trainer.py)
    rule     aggregates with the strategy's own code, unless it is plain FedAvg (rule.py)
    finish   gives the result to the ServerApp's code after training (finish.py)

Each process runs the ServerApp until it starts its strategy, and holds it there (capture.py). weir
then runs the rounds. strategies.py hides the differences between Flower's two APIs.
"""
