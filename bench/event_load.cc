// The load client of scripts/bench. Publishes events over Serf's RPC or NATS's text protocol,
// receives them at every subscriber, and prints one line of JSON.
//
//   event_load serf|nats SIZE RATE SECONDS PUBLISHER,... SUBSCRIBER,...     addresses are IPv4:port
//
// With a RATE, event k is due at k / RATE, and its latency counts from then. With RATE 0, the
// client sends as fast as the sockets accept. Each subscriber has one bit per event, so loss and
// duplicates are exact. NATS core has no acks, so a written event counts as accepted. The program
// links no starling code: both systems get the same client, and it builds in seconds.
#include <poll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "bench/load_client.h"
#include "core/base/percentile.h"

namespace {

using namespace load;

constexpr std::int64_t batch_ns = 100'000;  // events that are due this close share a write
constexpr std::int64_t quiet_ns = 3 * second_ns / 2;  // missing events are lost after this silence
constexpr std::size_t write_bytes = 64U << 10, read_bytes = 256U << 10;
constexpr std::size_t latencies_max = 4'000'000;

// The first bytes of each payload. A probe has the due time 0, and its publisher as `number`.
struct Stamp {
  std::uint32_t run = 0, number = 0;
  std::int64_t due_ns = 0;
};

struct Connection {
  int socket = -1;  // -1 once the server has closed it
  bool publisher = false;
  std::string output;
  std::vector<char> input = std::vector<char>(read_bytes);
  std::size_t input_bytes = 0;
  std::uint64_t responses_to_skip = 0;  // to requests other than measured events
  std::uint64_t probes = 0;             // one bit per publisher
  std::vector<bool> seen;
  std::uint64_t received = 0;
};

class Load {
 public:
  explicit Load(char** arguments)
      : nats_(Text(arguments[1]) == "nats"),
        rate_(std::atof(arguments[3])),
        duration_ns_(static_cast<std::int64_t>(std::atof(arguments[4]) * second_ns)),
        payload_(std::max<std::size_t>(std::strtoul(arguments[2], nullptr, 10), sizeof(Stamp)), 0) {
    std::mt19937 random(std::random_device{}());
    run_ = static_cast<std::uint32_t>(random());
    for (char& byte : payload_) byte = static_cast<char>(random());
    encode_request();
    connect_all(arguments[5], true);
    publishers_ = connections_.size();
    connect_all(arguments[6], false);
    if (publishers_ < 1 || publishers_ > 63 || subscribers() < 1) fail("invalid address lists");
  }

  // Sends probes until each publisher reaches each subscriber, so that startup causes no loss.
  // Returns early if the server refuses events of this size.
  void warm_up() {
    const auto ready = [&] {
      return !refusal_.empty() || std::ranges::all_of(connections_, [&](const Connection& each) {
        return each.publisher || each.probes == (std::uint64_t{1} << publishers_) - 1;
      });
    };
    for (int attempt = 0; !ready(); ++attempt) {
      if (attempt == 40) fail("probes did not reach every subscriber");
      for (std::uint32_t i = 0; i < publishers_; ++i) {
        add_event(connections_[i], {.run = run_, .number = i});
        ++connections_[i].responses_to_skip;
      }
      const std::int64_t until = now_ns() + second_ns / 2;
      while (!ready() && now_ns() < until) exchange(until);
    }
  }

  void measure() {
    start_ns_ = progress_ns_ = now_ns();
    const std::int64_t end = start_ns_ + duration_ns_;
    offered_ = static_cast<std::uint64_t>(rate_ * static_cast<double>(duration_ns_) / second_ns);
    if (!refusal_.empty()) return;
    if (rate_ == 0) {
      while (now_ns() < end) exchange(saturate() ? 0 : end);
      offered_ = sent_;
    } else {
      const std::int64_t deadline = end + second_ns / 4;
      while (sent_ < offered_ && now_ns() < deadline) exchange(std::min(send_due(), deadline));
    }
    progress_ns_ = now_ns();
    while (!finished() && now_ns() < progress_ns_ + quiet_ns) exchange(progress_ns_ + quiet_ns);
  }

  void print() {
    std::uint64_t lost = 0, slowest = UINT64_MAX;
    for (const Connection& each : connections_) {
      if (each.publisher) continue;
      lost += accepted() - std::min(accepted(), each.received);
      slowest = std::min(slowest, each.received);
    }
    const auto elapsed_ns = static_cast<double>(std::max(duration_ns_, delivered_ns_ - start_ns_));
    std::printf(
        "{\"offered\": %lu, \"accepted\": %lu, \"refused\": %s, \"lost\": %lu, \"duplicates\": "
        "%lu, "
        "\"corrupt\": %lu, \"disconnects\": %lu, \"throughput\": %.1f, \"p50_ms\": %.4f, "
        "\"p99_ms\": %.4f}\n",
        offered_, accepted(), refusal_.empty() ? "false" : "true", lost, duplicates_, corrupt_,
        disconnects_, static_cast<double>(slowest) * second_ns / elapsed_ns,
        starling::percentile(latencies_ms_, 0.5), starling::percentile(latencies_ms_, 0.99));
  }

 private:
  std::size_t subscribers() const { return connections_.size() - publishers_; }
  std::uint64_t accepted() const { return nats_ ? sent_ : acked_; }
  bool finished() const {
    return (nats_ || acked_ + refused_ == sent_) &&
           std::ranges::all_of(connections_, [&](const Connection& each) {
             return each.publisher || each.socket < 0 || each.received >= accepted();
           });
  }

  void encode_request() {
    if (nats_) {
      request_ = "PUB load " + std::to_string(payload_.size()) + "\r\n";
    } else {
      const std::uint32_t size = htonl(static_cast<std::uint32_t>(payload_.size()));
      request_ = rpc_header("event") + "\x83" + packed("Coalesce") + "\xc2" + packed("Name") +
                 packed("load") + packed("Payload") + "\xdb" +
                 std::string(reinterpret_cast<const char*>(&size), sizeof size);
    }
    stamp_at_ = request_.size();
    request_ += payload_ + (nats_ ? "\r\n" : "");
  }

  void connect_all(const std::string& addresses, bool publisher) {
    for (const std::string& address : split_list(addresses)) {
      Connection connection{.socket = dial(address), .publisher = publisher};
      if (nats_) {
        connection.output = "CONNECT {\"verbose\":false}\r\n";
        if (!publisher) connection.output += "SUB load 1\r\n";
      } else {
        connection.output = rpc_header("handshake") + "\x81" + packed("Version") + "\x01";
        if (!publisher)
          connection.output += rpc_header("stream") + "\x81" + packed("Type") + packed("user");
        connection.responses_to_skip = publisher ? 1 : 2;
      }
      connections_.push_back(std::move(connection));
    }
  }

  void add_event(Connection& connection, const Stamp& stamp) {
    std::memcpy(request_.data() + stamp_at_, &stamp, sizeof stamp);
    connection.output += request_;
  }
  void add_next_event(Connection& connection, std::int64_t due) {
    add_event(connection,
              {.run = run_, .number = static_cast<std::uint32_t>(sent_++), .due_ns = due});
  }
  // Refills each idle publisher. Returns true if a socket accepted all of its output.
  bool saturate() {
    const std::int64_t now = now_ns();
    bool writable = false;
    for (std::size_t i = 0; i < publishers_; ++i) {
      Connection& connection = connections_[i];
      if (connection.socket < 0) continue;
      if (connection.output.empty()) {
        while (connection.output.size() < write_bytes) add_next_event(connection, now);
      }
      write(connection);
      writable |= connection.output.empty();
    }
    return writable;
  }
  // Queues the events that are due. Returns when to call it again, unless a socket is ready first.
  std::int64_t send_due() {
    const std::int64_t now = now_ns();
    if (now < next_batch_ns_) return next_batch_ns_;
    while (sent_ < offered_) {
      const std::int64_t due =
          start_ns_ + static_cast<std::int64_t>(static_cast<double>(sent_) * second_ns / rate_);
      if (due > now) return next_batch_ns_ = std::max(due, now + batch_ns);
      Connection& connection = connections_[sent_ % publishers_];
      if (connection.output.size() >= write_bytes) return now + batch_ns;
      add_next_event(connection, due);
    }
    return now;
  }

  // Writes, waits for a socket until `until` at the latest, and reads.
  void exchange(std::int64_t until) {
    polled_.clear();
    for (Connection& each : connections_) {
      write(each);
      polled_.push_back(
          {each.socket, static_cast<short>(POLLIN | (each.output.empty() ? 0 : POLLOUT)), 0});
    }
    const std::int64_t wait = std::max<std::int64_t>(until - now_ns(), 0);
    const timespec timeout{wait / second_ns, wait % second_ns};
    if (ppoll(polled_.data(), polled_.size(), &timeout, nullptr) <= 0) return;
    for (std::size_t i = 0; i < polled_.size(); ++i) {
      if ((polled_[i].revents & ~POLLOUT) != 0) read(connections_[i]);
    }
  }
  static void write(Connection& connection) {
    if (connection.output.empty() || connection.socket < 0) return;
    const ssize_t sent =
        send(connection.socket, connection.output.data(), connection.output.size(), MSG_NOSIGNAL);
    if (sent > 0) connection.output.erase(0, static_cast<std::size_t>(sent));
  }
  void read(Connection& connection) {
    std::vector<char>& input = connection.input;
    if (input.size() - connection.input_bytes < read_bytes / 2) input.resize(2 * input.size());
    const ssize_t count = recv(connection.socket, input.data() + connection.input_bytes,
                               input.size() - connection.input_bytes, 0);
    if (count <= 0) {
      if (count < 0 && errno == EAGAIN) return;
      ++disconnects_;
      close(connection.socket);
      connection.socket = -1;
      return;
    }
    progress_ns_ = now_ns();
    Text rest(input.data(), connection.input_bytes + static_cast<std::size_t>(count));
    while (nats_ ? take_nats(connection, rest) : take_rpc(connection, rest)) {
    }
    if (rest.data() != input.data()) std::memmove(input.data(), rest.data(), rest.size());
    connection.input_bytes = rest.size();
  }

  // These two remove one message from `rest`. They return false if it is incomplete.
  bool take_rpc(Connection& connection, Text& rest) {
    Unpacker in{rest};
    const Text error = in.field_of_map("Error");
    const bool record = !connection.publisher && connection.responses_to_skip == 0;
    const Text payload = record ? in.field_of_map("Payload") : Text();
    if (!in.complete) return false;
    rest = in.rest;
    if (!error.empty()) refusal_ = error;
    if (record) {
      deliver(connection, payload);
    } else if (connection.responses_to_skip > 0) {
      --connection.responses_to_skip;
    } else {
      ++(error.empty() ? acked_ : refused_);
    }
    return true;
  }
  bool take_nats(Connection& connection, Text& rest) {
    const std::size_t newline = rest.find('\n');
    if (newline == Text::npos) return false;
    const Text line = rest.substr(0, newline + 1);
    std::size_t length = line.size();
    if (line.starts_with("MSG ")) {
      std::size_t size = 0;
      std::from_chars(line.data() + line.rfind(' ') + 1, line.data() + line.size(), size);
      length += size + 2;
      if (length > rest.size()) return false;
      deliver(connection, rest.substr(line.size(), size));
    } else if (line.starts_with("PING")) {
      connection.output += "PONG\r\n";
    } else if (line.starts_with("-ERR") && connection.publisher) {
      refusal_ = line;
    }
    rest.remove_prefix(length);
    return true;
  }

  void deliver(Connection& connection, Text payload) {
    Stamp stamp;
    if (payload.size() < sizeof stamp) return;  // a gap record; the missing bits count its events
    std::memcpy(&stamp, payload.data(), sizeof stamp);
    if (stamp.run != run_) return;
    if (payload.substr(sizeof stamp) != Text(payload_).substr(sizeof stamp) ||
        stamp.number >= (stamp.due_ns == 0 ? publishers_ : sent_)) {
      ++corrupt_;
    } else if (stamp.due_ns == 0) {
      connection.probes |= std::uint64_t{1} << stamp.number;
    } else {
      if (stamp.number >= connection.seen.size()) connection.seen.resize(2 * sent_);
      if (connection.seen[stamp.number]) return void(++duplicates_);
      connection.seen[stamp.number] = true;
      ++connection.received;
      delivered_ns_ = progress_ns_;
      // Under saturation, latency would measure only the socket buffers.
      if (rate_ > 0 && latencies_ms_.size() < latencies_max) {
        latencies_ms_.push_back(static_cast<float>(delivered_ns_ - stamp.due_ns) / 1e6F);
      }
    }
  }

  const bool nats_;
  const double rate_;
  const std::int64_t duration_ns_;
  std::string payload_, request_, refusal_;
  std::size_t stamp_at_ = 0, publishers_ = 0;
  std::uint32_t run_ = 0;
  std::vector<Connection> connections_;  // publishers first
  std::vector<pollfd> polled_;
  std::int64_t start_ns_ = 0, next_batch_ns_ = 0, progress_ns_ = 0, delivered_ns_ = 0;
  std::uint64_t offered_ = 0, sent_ = 0, acked_ = 0, refused_ = 0;
  std::uint64_t duplicates_ = 0, corrupt_ = 0, disconnects_ = 0;
  std::vector<float> latencies_ms_;
};

}  // namespace

int main(int count, char** arguments) {
  if (count != 7 || (Text(arguments[1]) != "serf" && Text(arguments[1]) != "nats")) {
    fail("usage: event_load serf|nats SIZE RATE SECONDS PUBLISHER,... SUBSCRIBER,...");
  }
  prctl(PR_SET_TIMERSLACK, 1);  // the default slack of 50 us would count as latency
  Load load(arguments);
  load.warm_up();
  load.measure();
  load.print();
}
