"""A transformers.Trainer: MiniLM learns from which eighth of Shakespeare's plays a passage is."""

import argparse

import torch
from transformers import (
    AutoModelForSequenceClassification,
    AutoTokenizer,
    Trainer,
    TrainingArguments,
    set_seed,
)

import weir.hf

from corpora import load_plays

MODEL, TOKENS, CLASSES = "sentence-transformers/all-MiniLM-L6-v2", 32, 8

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--epochs", type=int, default=3)
parser.add_argument("--passages", type=int, default=8000, help="of which a tenth validates")
args = parser.parse_args()

set_seed(0)
tokenizer = AutoTokenizer.from_pretrained(MODEL)
ids = tokenizer(load_plays(), add_special_tokens=False, verbose=False)["input_ids"]
passages = [
    {"input_ids": [tokenizer.cls_token_id, *ids[i : i + TOKENS]], "label": i * CLASSES // len(ids)}
    for i in range(0, len(ids) - TOKENS, TOKENS)
]
passages = [passages[i] for i in torch.randperm(len(passages))[: args.passages]]
held_out = len(passages) // 10

trainer = Trainer(
    AutoModelForSequenceClassification.from_pretrained(MODEL, num_labels=CLASSES),
    TrainingArguments(
        "checkpoints",
        num_train_epochs=args.epochs,
        per_device_train_batch_size=8,
        per_device_eval_batch_size=100,
        learning_rate=5e-5,
        eval_strategy="epoch",
        save_strategy="epoch",
        save_total_limit=1,
        load_best_model_at_end=True,
        report_to="none",
    ),
    train_dataset=passages[held_out:],
    eval_dataset=passages[:held_out],
)
weir.hf.prepare(trainer)  # weir
trainer.train()
print(f"best validation loss {trainer.state.best_metric:.4f}")
