// The load client of scripts/bench. Publishes in total order over starling's RPC, puts to etcd over
// gRPC, or multicasts to a Corosync process group, and receives the events at every subscriber.
//
//   order_load starling|etcd|corosync SIZE RATE WINDOW SECONDS PUBLISHER,... SUBSCRIBER,...
//
// Each address (IPv4:port) gets a connection of its own. With a RATE, event k is due at k / RATE,
// and its latency counts from then until the last subscriber has it. With RATE 0, each publisher
// keeps WINDOW requests outstanding. Prints "started" when the load starts, then one line of JSON.
#include <poll.h>
#include <sched.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <random>
#include <utility>

#include <corosync/cpg.h>
#include <nghttp2/nghttp2.h>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "bench/load_client.h"
#include "core/base/percentile.h"

namespace {

using namespace load;

constexpr std::int64_t quiet_ns = 3 * second_ns;  // missing events are lost after this silence
constexpr std::size_t write_bytes = 64U << 10, read_bytes = 256U << 10;

// The first bytes of each payload.
struct Stamp {
  std::uint32_t run = 0, number = 0;
};

struct Observer {
  virtual ~Observer() = default;
  virtual void on_response(std::uint32_t number, bool accepted) = 0;
  virtual void on_event(std::size_t subscriber, Text payload) = 0;
};

// A connection, and one system's protocol on it.
struct Client {
  Client(int descriptor, Observer& owner) : socket(descriptor), observer(owner) {}
  virtual ~Client() = default;
  virtual void publish(std::uint32_t number, Text payload) = 0;
  virtual void subscribe() = 0;
  // Handles the complete messages at the front of `bytes`, and returns the rest.
  virtual Text take(Text bytes) { return bytes; }

  virtual void write() {
    if (output.empty()) return;
    const ssize_t sent = send(socket, output.data(), output.size(), MSG_NOSIGNAL);
    if (sent > 0) output.erase(0, static_cast<std::size_t>(sent));
  }
  virtual void read() {
    if (input.size() - input_bytes < read_bytes / 2) input.resize(2 * input.size());
    const ssize_t count = recv(socket, input.data() + input_bytes, input.size() - input_bytes, 0);
    if (count < 0 && errno == EAGAIN) return;
    if (count <= 0) fail("a server closed its connection");
    const Text rest = take({input.data(), input_bytes + static_cast<std::size_t>(count)});
    if (rest.data() != input.data()) std::memmove(input.data(), rest.data(), rest.size());
    input_bytes = rest.size();
  }

  int socket;
  Observer& observer;
  std::size_t subscriber = SIZE_MAX;  // its index, if this is a subscriber
  std::size_t outstanding = 0;
  bool subscribed = false;
  std::string output;
  std::vector<char> input = std::vector<char>(read_bytes);
  std::size_t input_bytes = 0;
};

std::string big_endian(std::size_t value) {
  const std::uint32_t bytes = htonl(static_cast<std::uint32_t>(value));
  return {reinterpret_cast<const char*>(&bytes), sizeof bytes};
}

class StarlingClient final : public Client {
 public:
  StarlingClient(const std::string& address, Observer& owner) : Client(dial(address), owner) {
    output = rpc_header("handshake") + "\x81" + packed("Version") + "\x01";
    header_.back() = '\xce';  // a 32-bit Seq follows
  }
  void publish(std::uint32_t number, Text payload) override {
    output.append(header_).append(big_endian(number));
    output.append(body_).append(big_endian(payload.size())).append(payload);
  }
  void subscribe() override {
    output += rpc_header("follow") + "\x81" + packed("Topic") + packed("load");
    ++bare_responses_;
  }
  Text take(Text bytes) override {
    for (Unpacker in{bytes};; bytes = in.rest) {
      Text error;
      std::size_t sequence = 0;
      for (std::size_t pairs = in.integer(1) & 15; pairs > 0; --pairs) {
        const Text key = in.scalar();
        if (key == "Seq") {
          sequence = in.unsigned_number();
        } else if (const Text value = in.scalar(); key == "Error") {
          error = value;
        }
      }
      const Text payload = bare_responses_ > 0 ? Text() : in.field_of_map("Payload");
      if (!in.complete) return bytes;
      if (bare_responses_ > 0) {
        if (!error.empty()) fail("the agent refused a request: " + std::string(error));
        --bare_responses_;
      } else if (subscriber == SIZE_MAX) {
        observer.on_response(static_cast<std::uint32_t>(sequence), error.empty());
      } else {
        subscribed = true;  // the first record reports the start
        observer.on_event(subscriber, payload);
      }
    }
  }

 private:
  std::string header_ = rpc_header("publish");
  const std::string body_ = "\x84" + packed("Name") + packed("e") + packed("Order") +
                            packed("total") + packed("Topic") + packed("load") + packed("Payload") +
                            "\xc6";
  unsigned bare_responses_ = 1;  // responses without a body that precede all others
};

// The field numbers are those of etcd's rpc.proto and kv.proto.
class EtcdClient final : public Client {
 public:
  EtcdClient(const std::string& address, Observer& owner) : Client(dial(address), owner) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 1 << 30};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, 1);
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, 1 << 30);
  }
  ~EtcdClient() override { nghttp2_session_del(session_); }

  void publish(std::uint32_t number, Text payload) override {
    std::string put;
    protozero::pbf_writer request(put);
    request.add_string(1, "load/" + std::to_string(socket));
    request.add_bytes(2, payload.data(), payload.size());
    call("/etcdserverpb.KV/Put", put, number);
  }
  void subscribe() override {
    std::string range, watch;
    protozero::pbf_writer create(range);
    create.add_string(1, "load/");
    create.add_string(2, "load0");
    protozero::pbf_writer(watch).add_message(1, range);
    call("/etcdserverpb.Watch/Watch", watch, 0);
  }
  Text take(Text bytes) override {
    const auto* const data = reinterpret_cast<const std::uint8_t*>(bytes.data());
    if (nghttp2_session_mem_recv(session_, data, bytes.size()) < 0) fail("invalid HTTP/2");
    produce();
    return bytes.substr(bytes.size());
  }

 private:
  static constexpr std::size_t prefix_bytes = 5;  // of a gRPC message: a flag and the length
  struct Call {
    std::uint32_t number = 0;
    std::string request, response;
    std::size_t sent = 0;
  };

  void call(Text path, const std::string& message, std::uint32_t number) {
    const auto header = [](Text name, Text value) {
      const auto bytes = [](Text text) {
        return reinterpret_cast<std::uint8_t*>(const_cast<char*>(text.data()));
      };
      return nghttp2_nv{bytes(name), bytes(value), name.size(), value.size(), 0};
    };
    const nghttp2_nv headers[] = {
        header(":method", "POST"), header(":scheme", "http"),
        header(":path", path),     header(":authority", "etcd"),
        header("te", "trailers"),  header("content-type", "application/grpc")};
    const nghttp2_data_provider body{.read_callback = on_body};
    const std::int32_t stream =
        nghttp2_submit_request(session_, nullptr, headers, std::size(headers), &body, nullptr);
    calls_[stream] = {.number = number, .request = '\0' + big_endian(message.size()) + message};
    produce();
  }
  void produce() {
    const std::uint8_t* data = nullptr;
    for (ssize_t bytes = 0; (bytes = nghttp2_session_mem_send(session_, &data)) > 0;) {
      output.append(reinterpret_cast<const char*>(data), static_cast<std::size_t>(bytes));
    }
  }
  void take_watch_responses(std::string& bytes) {
    Unpacker in{bytes};
    for (Text rest = in.rest;; rest = in.rest) {
      in.take(1);
      const Text message = in.take(in.integer(prefix_bytes - 1));
      if (!in.complete) return void(bytes.erase(0, bytes.size() - rest.size()));
      subscribed = true;
      for (protozero::pbf_reader response(message.data(), message.size()); response.next(11);) {
        protozero::pbf_reader event = response.get_message();
        if (!event.next(2)) continue;
        protozero::pbf_reader entry = event.get_message();
        if (!entry.next(5)) continue;
        const protozero::data_view value = entry.get_view();
        observer.on_event(subscriber, {value.data(), value.size()});
      }
    }
  }

  static ssize_t on_body(nghttp2_session*, std::int32_t stream, std::uint8_t* out, std::size_t room,
                         std::uint32_t* flags, nghttp2_data_source*, void* user) {
    EtcdClient& self = *static_cast<EtcdClient*>(user);
    Call& call = self.calls_[stream];
    if (call.sent == call.request.size()) return NGHTTP2_ERR_DEFERRED;  // a watch stays open
    const std::size_t bytes = call.request.copy(reinterpret_cast<char*>(out), room, call.sent);
    call.sent += bytes;
    if (call.sent == call.request.size() && self.subscriber == SIZE_MAX) {
      *flags |= NGHTTP2_DATA_FLAG_EOF;
    }
    return static_cast<ssize_t>(bytes);
  }
  static int on_data(nghttp2_session*, std::uint8_t, std::int32_t stream, const std::uint8_t* data,
                     std::size_t bytes, void* user) {
    EtcdClient& self = *static_cast<EtcdClient*>(user);
    std::string& response = self.calls_[stream].response;
    response.append(reinterpret_cast<const char*>(data), bytes);
    if (self.subscriber != SIZE_MAX) self.take_watch_responses(response);
    return 0;
  }
  static int on_close(nghttp2_session*, std::int32_t stream, std::uint32_t, void* user) {
    EtcdClient& self = *static_cast<EtcdClient*>(user);
    if (self.subscriber != SIZE_MAX) fail("etcd ended a watch");
    const Call call = std::move(self.calls_.extract(stream).mapped());
    self.observer.on_response(call.number, !call.response.empty());  // a failure has no message
    return 0;
  }

  nghttp2_session* session_ = nullptr;
  std::map<std::int32_t, Call> calls_;
};

// The address is the path of the daemon's network namespace. A process can join a group only once
// per daemon, so publishers use the handle of the subscriber with their address. The delivery at
// that daemon counts as the response.
class CorosyncClient final : public Client {
 public:
  CorosyncClient(const std::string& address, Observer& owner)
      : Client(-1, owner), address_(address), handle_(handles_[address]) {}

  void publish(std::uint32_t, Text payload) override {
    event_bytes_ = payload.size();
    output += payload;
  }
  void subscribe() override {
    const int network = open(address_.c_str(), O_RDONLY);
    cpg_callbacks_t callbacks{.cpg_deliver_fn = on_message, .cpg_confchg_fn = on_change};
    const cpg_name group{4, "load"};
    if (setns(network, CLONE_NEWNET) != 0 || cpg_initialize(&handle_, &callbacks) != CS_OK ||
        cpg_local_get(handle_, &node_) != CS_OK || cpg_join(handle_, &group) != CS_OK) {
      fail("failed to join the process group: namespace=" + address_);
    }
    close(network);
    cpg_context_set(handle_, this);
    cpg_fd_get(handle_, &socket);
  }
  void write() override {
    std::size_t sent = 0;
    for (; sent < output.size(); sent += event_bytes_) {
      const iovec event{output.data() + sent, event_bytes_};
      if (cpg_mcast_joined(handle_, CPG_TYPE_AGREED, &event, 1) != CS_OK) break;
    }
    output.erase(0, sent);
  }
  void read() override {
    if (cpg_dispatch(handle_, CS_DISPATCH_ALL) != CS_OK) fail("a server closed its connection");
  }

 private:
  static CorosyncClient& owner_of(cpg_handle_t handle) {
    void* context = nullptr;
    cpg_context_get(handle, &context);
    return *static_cast<CorosyncClient*>(context);
  }
  static void on_message(cpg_handle_t handle, const cpg_name*, std::uint32_t node, std::uint32_t,
                         void* data, std::size_t bytes) {
    CorosyncClient& self = owner_of(handle);
    Stamp stamp;
    std::memcpy(&stamp, data, sizeof stamp);
    if (node == self.node_) self.observer.on_response(stamp.number, true);
    self.observer.on_event(self.subscriber, {static_cast<const char*>(data), bytes});
  }
  static void on_change(cpg_handle_t handle, const cpg_name*, const cpg_address*, std::size_t,
                        const cpg_address*, std::size_t, const cpg_address*, std::size_t) {
    owner_of(handle).subscribed = true;
  }

  static inline std::map<std::string, cpg_handle_t> handles_;
  const std::string address_;
  cpg_handle_t& handle_;
  unsigned node_ = 0;
  std::size_t event_bytes_ = 0;
};

class Load final : Observer {
 public:
  explicit Load(char** arguments)
      : system_(arguments[1]),
        rate_(std::atof(arguments[3])),
        window_(std::strtoul(arguments[4], nullptr, 10)),
        duration_ns_(static_cast<std::int64_t>(std::atof(arguments[5]) * second_ns)),
        payload_(std::max<std::size_t>(std::strtoul(arguments[2], nullptr, 10), sizeof(Stamp)), 0) {
    std::mt19937 random(std::random_device{}());
    run_ = static_cast<std::uint32_t>(random());
    for (char& byte : payload_) byte = static_cast<char>(random());
    for (const std::string& address : split_list(arguments[6])) connect(address);
    publishers_ = clients_.size();
    for (const std::string& address : split_list(arguments[7])) {
      connect(address);
      clients_.back()->subscriber = subscribers_.size();
      clients_.back()->subscribe();
      subscribers_.push_back({.next_of_publisher = std::vector<std::uint32_t>(publishers_)});
    }
    if (publishers_ == 0 || subscribers_.empty() || subscribers_.size() > 8) {
      fail("invalid address lists");
    }
  }

  // Waits for the subscriptions, and for one event of each publisher, which is not measured.
  void warm_up() {
    const auto waits = [](const auto& each) {
      return each->subscriber != SIZE_MAX && !each->subscribed;
    };
    const std::int64_t deadline = now_ns() + 20 * second_ns;
    while (std::ranges::any_of(clients_, waits) && now_ns() < deadline) exchange(deadline);
    for (std::size_t i = 0; i < publishers_; ++i) publish(i, now_ns());
    finish();
    if (delivered_ != publishers_) fail("the first events did not reach every subscriber");
    latencies_ms_.clear();
  }

  void measure() {
    start_ns_ = delivered_ns_ = now_ns();
    stall_ns_ = 0;
    const std::int64_t end = start_ns_ + duration_ns_;
    while (now_ns() < end) exchange(rate_ > 0 ? std::min(publish_due(), end) : fill_windows(end));
    finish();
    stall_ns_ = std::max(stall_ns_, end - delivered_ns_);
  }

  void print() {
    const auto lost = std::ranges::count_if(
        events_, [&](const Event& event) { return event.accepted && event.seen != all_seen(); });
    const auto elapsed_ns = static_cast<double>(std::max(duration_ns_, delivered_ns_ - start_ns_));
    std::printf(
        "{\"failed\": %lu, \"lost\": %ld, \"duplicates\": %lu, \"misordered\": %lu, "
        "\"corrupt\": %lu, \"throughput\": %.1f, \"p50_ms\": %.4f, \"p99_ms\": %.4f, "
        "\"stall_s\": %.3f, \"recovered\": %s}\n",
        events_.size() - accepted_, lost, duplicates_, misordered_, corrupt_,
        static_cast<double>(delivered_ - publishers_) * second_ns / elapsed_ns,
        starling::percentile(latencies_ms_, 0.5), starling::percentile(latencies_ms_, 0.99),
        static_cast<double>(stall_ns_) / second_ns,
        events_.back().seen == all_seen() ? "true" : "false");
  }

 private:
  struct Event {
    std::int64_t due_ns = 0;
    std::uint16_t publisher = 0;
    std::uint8_t seen = 0;  // one bit per subscriber
    bool accepted = false;
  };
  struct Subscriber {
    std::size_t received = 0;
    std::vector<std::uint32_t> next_of_publisher;  // a lower number would violate FIFO order
  };

  unsigned all_seen() const { return (1U << subscribers_.size()) - 1; }
  void connect(const std::string& address) {
    if (system_ == "corosync")
      return clients_.push_back(std::make_unique<CorosyncClient>(address, observer()));
    if (system_ == "etcd")
      return clients_.push_back(std::make_unique<EtcdClient>(address, observer()));
    if (system_ != "starling") fail("unknown system: expected starling, etcd or corosync");
    clients_.push_back(std::make_unique<StarlingClient>(address, observer()));
  }
  Observer& observer() { return *this; }

  void publish(std::size_t publisher, std::int64_t due) {
    const Stamp stamp{.run = run_, .number = static_cast<std::uint32_t>(events_.size())};
    events_.push_back({.due_ns = due, .publisher = static_cast<std::uint16_t>(publisher)});
    std::memcpy(payload_.data(), &stamp, sizeof stamp);
    ++clients_[publisher]->outstanding;
    clients_[publisher]->publish(stamp.number, payload_);
  }
  // These two return when to call them again, unless a socket is ready first.
  std::int64_t publish_due() {
    for (;;) {
      const auto count = static_cast<double>(events_.size() - publishers_);
      const std::int64_t due = start_ns_ + static_cast<std::int64_t>(count * second_ns / rate_);
      if (due > now_ns()) return due;
      publish(events_.size() % publishers_, due);
    }
  }
  std::int64_t fill_windows(std::int64_t end) {
    const std::int64_t now = now_ns();
    for (std::size_t i = 0; i < publishers_; ++i) {
      Client& client = *clients_[i];
      while (client.outstanding < window_ && client.output.size() < write_bytes) publish(i, now);
      client.write();
      if (client.outstanding < window_ && client.output.empty()) end = now;
    }
    return end;
  }
  void finish() {
    progress_ns_ = now_ns();
    while ((responses_ < events_.size() || completed_ < accepted_) &&
           now_ns() < progress_ns_ + quiet_ns) {
      exchange(progress_ns_ + quiet_ns);
    }
  }

  // Writes, waits for a socket until `until` at the latest, and reads.
  void exchange(std::int64_t until) {
    polled_.clear();
    for (const auto& each : clients_) {
      each->write();
      polled_.push_back(
          {each->socket, static_cast<short>(POLLIN | (each->output.empty() ? 0 : POLLOUT)), 0});
    }
    const std::int64_t wait = std::max<std::int64_t>(until - now_ns(), 0);
    const timespec timeout{wait / second_ns, wait % second_ns};
    if (ppoll(polled_.data(), polled_.size(), &timeout, nullptr) <= 0) return;
    for (std::size_t i = 0; i < polled_.size(); ++i) {
      if ((polled_[i].revents & ~POLLOUT) == 0) continue;
      read_ns_ = now_ns();
      clients_[i]->read();
    }
  }

  void on_response(std::uint32_t number, bool accepted) override {
    Event& event = events_.at(number);
    event.accepted = accepted;
    --clients_[event.publisher]->outstanding;
    ++responses_;
    accepted_ += accepted;
    completed_ += accepted && event.seen == all_seen();
    progress_ns_ = read_ns_;
  }
  void on_event(std::size_t index, Text payload) override {
    Stamp stamp;
    if (payload.size() < sizeof stamp) return;  // progress, or a gap, whose events count as lost
    std::memcpy(&stamp, payload.data(), sizeof stamp);
    if (stamp.run != run_) return;
    progress_ns_ = read_ns_;
    if (payload.substr(sizeof stamp) != Text(payload_).substr(sizeof stamp) ||
        stamp.number >= events_.size()) {
      return void(++corrupt_);
    }
    Event& event = events_[stamp.number];
    if ((event.seen >> index & 1) != 0) return void(++duplicates_);
    Subscriber& subscriber = subscribers_[index];
    if (subscriber.received == order_.size()) order_.push_back(stamp.number);
    misordered_ += order_[subscriber.received++] != stamp.number;
    // etcd does not order the concurrent requests of one client.
    const std::uint32_t next =
        std::exchange(subscriber.next_of_publisher[event.publisher], stamp.number + 1);
    misordered_ += stamp.number < next && system_ != "etcd";
    event.seen |= static_cast<std::uint8_t>(1U << index);
    if (event.seen != all_seen()) return;
    ++delivered_;
    completed_ += event.accepted;
    stall_ns_ = std::max(stall_ns_, read_ns_ - std::exchange(delivered_ns_, read_ns_));
    if (rate_ > 0) latencies_ms_.push_back(static_cast<float>(read_ns_ - event.due_ns) / 1e6F);
  }

  const Text system_;
  const double rate_;
  const std::size_t window_;
  const std::int64_t duration_ns_;
  std::string payload_;
  std::uint32_t run_ = 0;
  std::vector<std::unique_ptr<Client>> clients_;  // publishers first
  std::size_t publishers_ = 0;
  std::vector<Subscriber> subscribers_;
  std::vector<pollfd> polled_;
  std::vector<Event> events_;
  std::vector<std::uint32_t> order_;  // as the subscriber that is furthest ahead has received it
  std::int64_t start_ns_ = 0, read_ns_ = 0, progress_ns_ = 0, delivered_ns_ = 0, stall_ns_ = 0;
  std::uint64_t responses_ = 0, accepted_ = 0, delivered_ = 0;
  std::uint64_t completed_ = 0;  // accepted and delivered
  std::uint64_t duplicates_ = 0, misordered_ = 0, corrupt_ = 0;
  std::vector<float> latencies_ms_;
};

}  // namespace

int main(int count, char** arguments) {
  if (count != 8)
    fail("usage: order_load SYSTEM SIZE RATE WINDOW SECONDS PUBLISHER,... SUBSCRIBER,...");
  prctl(PR_SET_TIMERSLACK, 1);  // the default slack of 50 us would count as latency
  Load load(arguments);
  load.warm_up();
  std::puts("started");
  std::fflush(stdout);
  load.measure();
  load.print();
}
