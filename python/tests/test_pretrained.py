"""The run folder of a Hugging Face model, with the program weir."""

import pytest

torch = pytest.importorskip("torch")

import weir
from weir.running import binary

TOKENS = torch.arange(12)[None] % 5


class TinyGPT(weir.Trainer):
    def __init__(self, transformers, frozen):
        self.transformers, self.frozen = transformers, frozen

    def setup(self, run):
        config = self.transformers.GPT2Config(
            vocab_size=5, n_positions=12, n_embd=8, n_layer=1, n_head=2, name_or_path="/home/me"
        )
        self.model = self.transformers.GPT2LMHeadModel(config)  # its output layer is tied
        self.model.transformer.wpe.requires_grad_(not self.frozen)

    def work(self, client, round):
        loss = self.model(TOKENS, labels=TOKENS).loss
        loss.backward()
        torch.optim.SGD(self.model.parameters(), lr=0.1).step()
        return weir.TrainResult(loss.item(), 1, steps=1)

    def evaluate(self):
        return {"loss": self.model(TOKENS, labels=TOKENS).loss.item()}


@pytest.mark.parametrize("frozen", [False, True])
def test_from_pretrained_loads_a_whole_model(tmp_path, frozen):
    transformers = pytest.importorskip("transformers")
    try:
        binary()
    except FileNotFoundError as error:
        pytest.skip(str(error))
    config, run = tmp_path / "gpt.yaml", tmp_path / "run"
    config.write_text("problem: {kind: program}\nclients: {count: 2}\nstop: {versions: 3}\n")
    record = weir.simulate(TinyGPT(transformers, frozen), config, out=run, progress=False)
    if frozen:  # from_pretrained would make up the frozen layer
        assert not (run / "config.json").exists()
        return
    model, info = transformers.AutoModelForCausalLM.from_pretrained(run, output_loading_info=True)
    assert not any(info.values())
    losses = record.versions()["loss"]
    assert losses[-1] < losses[0]
    assert model(TOKENS, labels=TOKENS).loss.item() == pytest.approx(losses[-1], rel=1e-5)
    assert "/home/me" not in (run / "config.json").read_text()
