# since: 0.8.0
# The release has simulated half of a prepared script's run. The rest must give the same model with both builds.
cat >train.py <<-'END'
	import torch, weir
	torch.manual_seed(0)
	x = torch.randn(80, 16)
	model = torch.nn.Linear(16, 1)
	optimizer = torch.optim.AdamW(model.parameters(), 0.05)
	scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 80)
	loader = weir.prepare(model, optimizer, torch.utils.data.DataLoader(x, 4, shuffle=True), scheduler)
	measure = lambda x: (model(x) - x.sum(1, keepdim=True)).square().mean()
	for epoch in loader.epochs(4):
	    for batch in loader:
	        optimizer.zero_grad()
	        measure(batch).backward()
	        optimizer.step()
	        scheduler.step()
	    loader.report(val_loss=measure(x))
	torch.save(model.state_dict(), "last.pt")
END
printf '%s\n' 'problem: {kind: program, command: [python, train.py], prepared: true}' 'clients: {count: 2, durations: [1, 2]}' >run.yaml
cat >>run.yaml <<-'END'
	compress: {kind: topk, density: 0.5, values: int2, feedback: ec, down: {kind: topk, density: 0.5, values: int2, format: int8}}
	aggregate: {kind: fedavg, memory: none, weights: steps}
	outer: {kind: pooled}
END
INTERRUPT_AT=5 PYTHONPATH=$RELEASE_DIR/source/python "$RELEASE_DIR/weir-interruptible" sim run.yaml -q --out run || true
[[ $(field 'j["stopped_by"], j["versions"] > 0' <run/summary.json) == 'interrupt True' ]]
rm -f last.pt
status status weir sim --resume run -q
fact result "$(field 'j["stopped_by"], j["versions"], j["model_digest"], j["metrics"]["val_loss"]["final"]' <run/summary.json)"
status own-file test -s last.pt
