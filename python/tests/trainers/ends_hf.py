"""An ordinary fine-tuning script, with its own number of epochs, its schedule and its files."""

import peft
import tokenizers
import torch
import transformers

WORDS = {word: number for number, word in enumerate("abcde")}


def make_base():
    torch.manual_seed(0)
    config = transformers.GPT2Config(vocab_size=5, n_positions=12, n_embd=8, n_layer=1, n_head=2)
    return transformers.GPT2LMHeadModel(config)


def make_texts(count):
    rows = [(torch.arange(12) + i) % 5 for i in range(count)]
    return [{"input_ids": row, "labels": row} for row in rows]


if __name__ == "__main__":
    import weir.hf

    run = weir.join()
    model = make_base()
    model.generation_config.max_new_tokens = 7
    if run.args["lora"]:
        model = peft.get_peft_model(model, peft.LoraConfig(r=2, target_modules=["c_fc"]))
    words = tokenizers.Tokenizer(tokenizers.models.WordLevel(WORDS, unk_token="a"))
    trainer = transformers.Trainer(
        model,
        transformers.TrainingArguments(
            f"checkpoints-{run.client}",
            num_train_epochs=2,
            per_device_train_batch_size=2,
            learning_rate=0.01,
            lr_scheduler_type="cosine",
            report_to=[],
            use_cpu=True,
        ),
        data_collator=transformers.default_data_collator,
        train_dataset=make_texts(5 + 8 * run.client),
        eval_dataset=make_texts(4),
        processing_class=transformers.PreTrainedTokenizerFast(tokenizer_object=words),
        callbacks=[weir.hf.Callback(run)],
    )
    trainer.train()
    trainer.save_model(f"site-{run.client}")
