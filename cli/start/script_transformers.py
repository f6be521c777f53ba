"""Trains alone with `python train.py`, and at four sites with `weir sim train.yaml`."""

import torch
import transformers

import weir
import weir.hf

run = weir.join(standalone=True)

torch.manual_seed(0)  # the same data and initial model at every site
tokens = (torch.randint(50, (2200, 1)) + torch.randint(1, 4, (2200, 16)).cumsum(1)) % 50
texts = [{"input_ids": row, "labels": row} for row in tokens]  # your tokenised texts
config = transformers.LlamaConfig(
    vocab_size=50, hidden_size=32, intermediate_size=64, num_hidden_layers=1, num_attention_heads=2
)
model = transformers.AutoModelForCausalLM.from_config(config)  # or from_pretrained(NAME)

arguments = transformers.TrainingArguments(
    output_dir=run.folder,  # each site has its own
    data_seed=run.client,  # every site has all data, in its own order
    max_steps=1200,
    learning_rate=1e-3,  # of AdamW
    warmup_steps=60,
    lr_scheduler_type="cosine",
    report_to="none",
    disable_tqdm=True,
)
trainer = transformers.Trainer(
    model,
    arguments,
    train_dataset=texts[:2000],
    eval_dataset=texts[2000:],
    # The trainer's state survives a restart. In a run, its schedule spans stop.steps.
    callbacks=[weir.hf.Callback(run, keep=[], follow_budget=True)],
)
trainer.train()
trainer.save_model()  # in a run, the final global model
print(f"the model is in {run.folder}")
