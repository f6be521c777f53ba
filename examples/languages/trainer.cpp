// A trainer in C++ without libraries: trainer/PROTOCOL.md. It solves the same problem as trainer.py.
#include <cmath>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <sys/mman.h>
#include <unistd.h>
#include <vector>

constexpr int features = 8, samples = 20;

// Client i has the samples A[i], and b[i] = A[i] (1, 2, ..., 8).
struct Data {
    std::vector<double> A, b;

    Data(uint32_t seed, int clients) : A(clients * samples * features), b(clients * samples) {
        for (double& a : A) {
            seed = 1664525 * seed + 1013904223;
            a = seed / 4294967296.0 - 0.5;
        }
        for (size_t i = 0; i < b.size(); i++)
            for (int j = 0; j < features; j++) b[i] += A[i * features + j] * (j + 1);
    }

    // error returns the error of a model for one sample.
    double error(size_t sample, const double* x) const {
        double sum = -b[sample];
        for (int j = 0; j < features; j++) sum += A[sample * features + j] * x[j];
        return sum;
    }

    // descend does one step of gradient descent on a client's samples, and returns the loss before it.
    double descend(int client, double* x, double lr) const {
        double gradient[features] = {}, loss = 0;
        for (size_t i = client * samples; i < size_t(client + 1) * samples; i++) {
            double e = error(i, x);
            loss += e * e / 2 / samples;
            for (int j = 0; j < features; j++) gradient[j] += e * A[i * features + j] / samples;
        }
        for (int j = 0; j < features; j++) x[j] -= lr * gradient[j];
        return loss;
    }

    double loss(const double* x) const {
        double sum = 0;
        for (size_t i = 0; i < b.size(); i++) sum += error(i, x) * error(i, x) / 2 / b.size();
        return sum;
    }
};

// field returns what follows the first "name": in a message. Within a string, JSON escapes the
// quotes, so a string never looks like a field.
const char* field(const std::string& message, const std::string& name) {
    size_t at = message.find('"' + name + "\":");
    if (at == std::string::npos) exit(1);
    at = message.find_first_not_of(" \"[", at + name.size() + 3);
    return message.c_str() + at;
}

double number(const std::string& message, const std::string& name) {
    return strtod(field(message, name), nullptr);
}

void receive(void* data, size_t size) {
    for (size_t done = 0; done < size;) {
        ssize_t n = read(3, static_cast<char*>(data) + done, size - done);
        if (n <= 0) exit(0);  // weir has gone
        done += n;
    }
}

std::string receive() {
    uint32_t size;
    receive(&size, 4);
    std::string message(size, 0);
    receive(message.data(), size);
    return message;
}

void send(const std::string& message) {
    uint32_t size = message.size();
    std::string data = std::string(reinterpret_cast<char*>(&size), 4) + message;
    for (size_t done = 0; done < data.size();) {
        ssize_t n = write(3, data.data() + done, data.size() - done);
        if (n <= 0) exit(0);
        done += n;
    }
}

std::string json(double value) {  // all digits; null for a number that JSON does not have
    char text[32];
    snprintf(text, sizeof text, "%.17g", value);
    return std::isfinite(value) ? text : "null";
}

int main() {
    send(R"({"op":"hello","protocol":1,"language":"C++","vectors":"shared"})");
    std::string run = receive();
    Data data(strtoull(field(run, "seed"), nullptr, 10), number(run, "clients"));
    double lr = number(run, "lr");
    int epochs = number(run, "epochs");
    send(R"({"op":"describe","float":64,"dim":8,"tensors":[{"name":"x","shape":[8],"role":"param","at":0}],)"
         R"("samples":20,"metrics":[{"name":"loss","larger":false}]})");
    std::string memory = receive();
    char* shared = static_cast<char*>(
        mmap(nullptr, number(memory, "bytes"), PROT_READ | PROT_WRITE, MAP_SHARED, 4, 0));
    std::vector<size_t> slots;
    for (char* at = const_cast<char*>(field(memory, "slots")); *at != ']'; at += *at == ',')
        slots.push_back(strtoull(at, &at, 10));

    while (true) {
        std::string message = receive(), op = field(message, "op");
        if (op.rfind("stop", 0) == 0) return 0;
        int slot = number(message, "slot");
        double* x = reinterpret_cast<double*>(shared + slots[slot]);
        std::string answer = ",\"slot\":" + std::to_string(slot);
        if (op.rfind("start", 0) == 0) {
            for (int j = 0; j < features; j++) x[j] = 0;
            send("{\"op\":\"started\"" + answer + "}");
        } else if (op.rfind("work", 0) == 0) {
            double loss = 0;
            for (int i = 0; i < epochs; i++) loss += data.descend(number(message, "client"), x, lr) / epochs;
            send("{\"op\":\"done\"" + answer + ",\"loss\":" + json(loss) + ",\"samples\":" +
                 std::to_string(epochs * samples) + ",\"steps\":" + std::to_string(epochs) + "}");
        } else if (op.rfind("evaluate", 0) != 0) {
            send("{\"op\":\"failed\"" + answer + ",\"error\":\"this trainer answers only start, work and evaluate\"}");
            return 1;
        } else {
            send("{\"op\":\"measured\"" + answer + ",\"metrics\":{\"loss\":" + json(data.loss(x)) + "}}");
        }
    }
}
