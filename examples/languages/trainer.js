// A trainer in JavaScript without packages (trainer/PROTOCOL.md), for the problem of trainer.py.
const fs = require("fs");

const features = 8, samples = 20;

// Client i has the samples A[i], and b[i] = A[i] (1, 2, ..., 8).
function generate(seed, clients) {
  const A = new Float64Array(clients * samples * features), b = new Float64Array(clients * samples);
  for (let i = 0; i < A.length; i++) {
    seed = (Math.imul(1664525, seed) + 1013904223) >>> 0;
    A[i] = seed / 2 ** 32 - 0.5;
  }
  for (let i = 0; i < b.length; i++)
    for (let j = 0; j < features; j++) b[i] += A[i * features + j] * (j + 1);
  return { A, b };
}

// error returns the error of a model for one sample.
function error({ A, b }, sample, x) {
  let sum = -b[sample];
  for (let j = 0; j < features; j++) sum += A[sample * features + j] * x[j];
  return sum;
}

// descend does one step of gradient descent on a client's samples, and returns the loss before it.
function descend(data, client, x, lr) {
  const gradient = new Float64Array(features);
  let loss = 0;
  for (let i = client * samples; i < (client + 1) * samples; i++) {
    const e = error(data, i, x);
    loss += (e * e) / 2 / samples;
    for (let j = 0; j < features; j++) gradient[j] += (e * data.A[i * features + j]) / samples;
  }
  for (let j = 0; j < features; j++) x[j] -= lr * gradient[j];
  return loss;
}

function evaluate(data, x) {
  let sum = 0;
  for (let i = 0; i < data.b.length; i++) sum += error(data, i, x) ** 2 / 2 / data.b.length;
  return sum;
}

function read(size) {
  const data = Buffer.alloc(size);
  for (let done = 0; done < size; ) {
    const n = fs.readSync(3, data, done, size - done);
    if (n === 0) process.exit(0); // weir has gone
    done += n;
  }
  return data;
}

function receive() {
  return JSON.parse(read(read(4).readUInt32LE()));
}

// send sends a message, and the vector that follows some of them.
function send(message, x = new Float64Array()) {
  const text = Buffer.from(JSON.stringify(message)), size = Buffer.alloc(4);
  size.writeUInt32LE(text.length);
  const data = Buffer.concat([size, text, Buffer.from(x.buffer)]);
  for (let done = 0; done < data.length; ) done += fs.writeSync(3, data, done);
}

send({ op: "hello", protocol: 1, language: "JavaScript", vectors: "stream" }); // node cannot map memory
const run = receive();
const data = generate(Number(BigInt.asUintN(32, BigInt(run.seed))), run.clients);
send({
  op: "describe",
  float: 64,
  dim: features,
  tensors: [{ name: "x", shape: [features], role: "param", at: 0 }],
  samples,
  metrics: [{ name: "loss", larger: false }],
});
receive(); // memory

while (true) {
  const { op, slot, client } = receive();
  if (op === "stop") break;
  if (op === "start") {
    send({ op: "started", slot }, new Float64Array(features));
    continue;
  }
  if (op !== "work" && op !== "evaluate") {
    send({ op: "failed", slot, error: `this trainer does not answer ${op}` });
    process.exit(1);
  }
  const x = new Float64Array(read(8 * features).buffer);
  if (op === "work") {
    const { lr, epochs } = run.local;
    let loss = 0;
    for (let i = 0; i < epochs; i++) loss += descend(data, client, x, lr) / epochs;
    send({ op: "done", slot, loss, samples: epochs * samples, steps: epochs }, x);
  } else {
    send({ op: "measured", slot, metrics: { loss: evaluate(data, x) } });
  }
}
