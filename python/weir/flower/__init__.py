"""Runs a Flower project as a weir trainer: docs/flower.md.

`weir sim APP` starts `python -m weir.flower` in the project's folder. The first process runs the
ServerApp until it starts its strategy (capture.py), and derives the run's config (plan.py).

On one machine that process stays, and is the run's only ServerApp (server.py). Its own loop runs
(loop.py) in step with weir's versions (rounds.py), and the trainers and the rule ask it (live.py).

Other machines cannot reach it, and a resumed run has lost it. Each process then holds a copy:

    trainer  passes the copy's messages (schedule.py) to the ClientApp (trainer.py)
    rule     aggregates with the strategy's own code, unless it is plain FedAvg (rule.py)
    finish   gives the result to the ServerApp's code after training (finish.py)

A later strategy of the same app runs outside weir's run (direct.py).

strategies.py hides the differences between Flower's two APIs, and project.py those between an app
and a project of scripts (scripts.py).
"""
