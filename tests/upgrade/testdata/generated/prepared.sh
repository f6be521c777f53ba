# A prepared script trains on two machines. The facts are what docs/one-script.md promises, and not the rounds or the model's bits.
case $SETTING in
'') sets=() ;;
step-factor) sets=(problem.step_factor=1.3) ;;
best) sets=(checkpoint.best=val_loss) ;;
seed) sets=(name=other seed=7) ;;
timeouts) sets=(problem.timeout=5m problem.exit_timeout=5m problem.retries=1 problem.threads=1) ;;
short-rounds) sets=(local.steps_by_speed=4) ;;
uncompressed) sets=(compress.kind=identity compress.down.kind=identity) ;;
density) sets=(compress.density=0.25 compress.values=int4 compress.down.density=0.25 compress.down.values=int4) ;;
feedback) sets=(compress.feedback=ec compress.down.format=plain) ;;
norm-bound) sets=(aggregate.max_norm=1000 aggregate.weights=steps outer.kind=pooled) ;;
latency) sets=(clients.link.latency=50ms) ;;
patience) sets=(stop.patience=20 stop.time=1h checkpoint.every=5) ;;
refused) sets=(local.lr=0.5) ;;
esac
case $MACHINES in
simulated) flags=(--simulate 1,1) ;;
slow-links) flags=(--simulate 1,2 --bandwidth 10Mbit) ;;
compared) flags=(--simulate 1,1 --compare) ;;
ssh)
	mkdir ../127.0.0.1 ../127.0.0.2
	flags=(--hosts 127.0.0.1,127.0.0.2 --port "$PORT")
	;;
esac
for set in "${sets[@]}"; do flags+=(--set "$set"); done
status status weir run "${flags[@]}" -- python train.py
run=runs/train-1
[[ $SETTING != seed ]] || run=runs/other-1
promised=(script.log report.html model.safetensors models/best.safetensors config.yaml output/seen.json output/best.pt)
[[ $MACHINES == ssh ]] || promised=("${promised[@]:1:4}")
fact files "$(for file in "${promised[@]}"; do [[ ! -s $run/$file ]] || echo -n "$file "; done)"
[[ $SETTING == refused ]] || python train.py --describe $run "${sets[@]}" >>"$TOP/facts"
