"""A transformers.Trainer script for one_budget.py: it fine-tunes MiniLM to sort Reuters news.

Each site pads its steps to a time of its own, which stands in for an unequal machine.
"""

import runpy
import time
from pathlib import Path
from typing import Any

import transformers

import weir
import weir.hf

MODEL, TOKENS = "sentence-transformers/all-MiniLM-L6-v2", 24
news = runpy.run_path(str(Path(__file__).resolve().parents[2] / "examples/thin-links/news.py"))


class Throttle(transformers.TrainerCallback):
    def __init__(self, step_seconds: float) -> None:
        self.step_seconds, self.step_end = step_seconds, 0.0

    def on_step_begin(self, *_: Any, **__: Any) -> None:
        self.step_end = time.monotonic() + self.step_seconds

    def on_optimizer_step(self, *_: Any, **__: Any) -> None:
        time.sleep(max(0, self.step_end - time.monotonic()))
        print("has taken a step", flush=True)


run = weir.join()
transformers.set_seed(run.seed)
tokenizer = transformers.AutoTokenizer.from_pretrained(MODEL, model_max_length=TOKENS)
model = transformers.AutoModelForSequenceClassification.from_pretrained(
    MODEL, id2label=dict(enumerate(news["TOPICS"]))
)
texts, topics = news["read_articles"]("train")
articles = [
    {**tokenizer(texts[i], truncation=True), "label": int(topics[i])}
    for i in range(run.client, len(texts), run.clients)
]
arguments = transformers.TrainingArguments(
    output_dir=run.folder,
    max_steps=run.args["steps"],
    learning_rate=run.args["lr"],
    per_device_train_batch_size=16,
    lr_scheduler_type="cosine",
    warmup_steps=run.args["steps"] // 20,
    save_strategy="no",
    report_to="none",
    disable_tqdm=True,
)
callbacks = [
    Throttle(run.args["step_seconds"][run.client]),
    weir.hf.Callback(run, keep=[], follow_budget=run.args["follows_budget"]),
]
transformers.Trainer(
    model, arguments, train_dataset=articles, processing_class=tokenizer, callbacks=callbacks
).train()
