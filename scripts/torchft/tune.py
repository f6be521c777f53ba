"""Estimates in one process how soon a schedule reaches the target loss, to choose the schedules.

    python scripts/torchft/tune.py torchft 'steps=24,momentum=.7' 'steps=48,momentum=.7'

It uses seed 0 and other pieces of the validation text than compare.py. Times are computed from the
links' rate, and weir's int8 is taken to be exact.
"""

import copy
import sys
from ast import literal_eval

import setting
import torch
from setting import STEP_SECONDS, Schedule

from gpt import CONTEXT, GPT, Batches, compute_loss, estimate_loss, load_plays

MAX_SECONDS = 200
EXCHANGE_LATENCY = 0.4  # seconds, for the round trips of an exchange


def estimate_time(system: str, plan: Schedule) -> float:
    """Returns the seconds until the global model reaches the target loss."""
    torch.manual_seed(0)
    model, sites = GPT(setting.WIDTH, setting.LAYERS), range(len(STEP_SECONDS))
    own = [copy.deepcopy(model) for _ in sites]
    inner = [torch.optim.AdamW(m.parameters(), setting.LR, (0.9, 0.99), fused=True) for m in own]
    texts = train.chunk(len(sites))
    batches = [Batches(texts[i], setting.RANKS * setting.BATCH, f"0 {i}") for i in sites]
    parts = [
        [list(p.parameters()) for p in setting.split_model(m, plan.fragments)]
        for m in (model, *own)
    ]
    outer = [torch.optim.SGD(p, plan.outer_lr, plan.momentum, nesterov=True) for p in parts[0]]
    # A ring all-reduce sends 2 (n - 1) / n models; weir sends a quarter up and a quarter down.
    models = 0.5 if system == "weir" else 2 * (len(sites) - 1) / len(sites) / plan.fragments
    bits = models * 32 * sum(p.numel() for p in model.parameters())
    exchange = bits / setting.LINK_BITS_PER_SECOND + EXCHANGE_LATENCY

    def take_steps(steps: int) -> float:
        for i in sites:
            for _ in range(plan.scale_steps(steps, i)):
                inner[i].zero_grad()
                compute_loss(own[i], texts[i], next(batches[i])).backward()
                inner[i].step()
        return max(plan.scale_steps(steps, i) * STEP_SECONDS[i] for i in sites)

    loss: float = estimate_loss(model, validation)
    now, turn, before = 0.0, 0, (0.0, loss)
    while now < MAX_SECONDS:
        now += take_steps(plan.steps // plan.fragments - plan.delay)
        shared, *local = (p[turn] for p in parts)
        sent = [[p.detach().clone() for p in part] for part in local]
        now += max(exchange, take_steps(plan.delay))
        with torch.no_grad():
            for k, p in enumerate(shared):
                p.grad = p - sum(s[k] for s in sent) / len(sent)
            outer[turn].step()
            for part, old in zip(local, sent, strict=True):
                for p, x, s in zip(shared, part, old, strict=True):
                    x.copy_(p + (x - s) if system == "weir" else p.lerp(x, plan.alpha))
        turn = (turn + 1) % plan.fragments
        if (loss := estimate_loss(model, validation)) <= setting.TARGET_LOSS:
            return now - (now - before[0]) * (setting.TARGET_LOSS - loss) / (before[1] - loss)
        before = now, loss
    return float("inf")


torch.set_num_threads(1)
train, validation = load_plays()
validation = validation[2 * CONTEXT :][: len(validation) // 4]
for text in sys.argv[2:]:
    values = {key: literal_eval(value) for key, value in (p.split("=") for p in text.split(","))}
    print(f"{estimate_time(sys.argv[1], Schedule(**values)):6.1f} s  {text}", flush=True)
