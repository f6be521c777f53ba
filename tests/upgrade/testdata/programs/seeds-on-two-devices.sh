# A notebook runs seeds, which alternate between two devices, and reports on them.
trainer 'clients: {count: 2}' 'stop: {versions: 3}'
sed -i 's/^        client.state.*/        assert DEVICE/; /^if __name__/,$d' train.py
cat >>train.py <<'END'
for seed in 1, 2, 3:
    DEVICE = f"cuda:{seed % 2}"
    weir.simulate(T, "run.yaml", set={"seed": seed}, out=f"s{seed}", progress=False)
END
python train.py
fact rows "$(weir report s1 s2 s3 --json | field '[len(p["runs"]) for p in j["pools"]]')"
