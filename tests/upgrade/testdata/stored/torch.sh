# slow
# A PyTorch model with statistics, a mask and a frozen layer, in a cluster that was killed.
store() {
	cat >train.py <<-'END'
		import pathlib, time
		import torch, weir
		class Network(torch.nn.Module):
		    def __init__(self):
		        super().__init__()
		        self.register_buffer("order", torch.tensor([1, 0]))
		        self.register_buffer("scale", torch.tensor([0.5, 2.0]))
		        self.frozen, self.norm = torch.nn.Linear(2, 2).requires_grad_(False), torch.nn.BatchNorm1d(2)
		        self.last = torch.nn.Linear(2, 1)
		    def forward(self, x): return self.last(self.norm(self.frozen(x[:, self.order] * self.scale)))
		class Points(weir.Trainer):
		    statistics = ["last.bias"]
		    def setup(self, run):
		        torch.manual_seed(1)
		        self.x, self.model = torch.randn(2, 16, 2) + torch.arange(2.0)[:, None, None], Network()
		    def samples(self, client): return 16
		    def measure(self, x): return (self.model(x) - x.sum(1, keepdim=True)).square().mean()
		    def evaluate(self): return {"loss": self.measure(self.x.flatten(0, 1)).item()}
		    def work(self, client, round):
		        while round.version >= 12 and pathlib.Path("hold").exists():
		            pathlib.Path("held").touch()
		            time.sleep(0.05)
		        self.model.zero_grad()
		        (loss := self.measure(self.x[client.id])).backward()
		        with torch.no_grad():
		            for parameter in self.model.parameters():
		                if parameter.grad is not None:
		                    parameter -= 0.05 * parameter.grad
		        return weir.Report(loss=loss.item(), samples=16, steps=1)
		weir.serve(Points)
	END
	printf '%s\n' 'problem: {kind: program, command: [python, train.py], processes: 1}' 'aggregate: {kind: fedasync}' 'evaluate: {every: 1}' \
		'clients: {count: 2, speed: {kind: fixed, median: 300ms}}' 'stop: {versions: 20}' >run.yaml
	hold_and_interrupt KILL weir up run.yaml "${small[@]}" --record frames --out run
}

resume() {
	keeping_rows run weir up --resume run -q
	weir replay run
	expect 'the end' "$(summary run 'j["versions"], j["metrics"]["loss"]["at_best_version"] > 12')" '20 True'
}
