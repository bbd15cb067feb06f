// The polled node (lib/include/starling/polled.h).
#include "io/address.h"
#include "lib/c/node.h"

using namespace starling;
using namespace starling::capi;

namespace {

constexpr std::size_t burst = Shard::rx_burst_preferred;
// The C API cannot wake a shard when another shard sends it a message, so with several shards each
// must be polled this often.
constexpr Duration shard_poll_interval = std::chrono::milliseconds(1);
// The caller's clock may start at any value, even near its maximum. The engine treats small
// instants as unset, so the engine's clock starts at one hour.
constexpr Instant first_instant{std::chrono::hours(1)};
// A later time is a wrong clock, and could overflow a deadline.
constexpr Duration age_max = std::chrono::years(100);
// Each bounds one read of events to about 100 us: the engine's events that yield none for the
// application, and the bytes of large events.
constexpr std::size_t silent_events_max = 256, large_bytes_max = 96u << 10;

class PolledNode final : public starling_node {
 public:
  PolledNode(Settings settings, std::uint64_t start_ns)
      : starling_node(NodeKind::polled, std::move(settings)), start_ns_(start_ns) {
    pending.release_in_steps();
  }
  ~PolledNode() override { destroy_member(); }

  // Runs `body` as the only caller of `shard`.
  template <class Work>
  int on_shard(std::uint32_t shard, Work&& body) {
    if (shard >= callers_.size()) return fail(STARLING_EINVAL, "`shard` is out of range");
    if (forked()) return fail(STARLING_EFORK);
    const ExclusiveCall exclusive(callers_[shard].busy);
    return exclusive.entered() ? body() : fail(STARLING_ECONCURRENT);
  }
  // Call these within on_shard().
  int poll(std::uint32_t shard, std::uint64_t now_ns, std::span<const starling_rx> rx,
           std::span<starling_tx> tx, const Budget& budget, starling_poll_result& result);
  int on_stream(std::uint64_t now_ns, const StreamEvent& event);
  int next_stream_op(starling_stream_op& op);
  int owes_response(StreamId stream) { return engine().shard().owes_response(stream) ? 1 : 0; }

  int next_events(std::span<starling_event> events, int timeout_ms) override;
  std::uint64_t deadline_ns() const {
    if (stopped_) return UINT64_MAX;
    const Instant latest = callers_[0].now;
    const Instant due = std::min(shard_due_.load(), member_due_.load());
    return nanoseconds_of(shard_has_work_ ? latest : std::max(latest, due));
  }

 private:
  struct alignas(cache_line_bytes) Caller {
    std::atomic<bool> busy = false;
    std::atomic<Instant> now = first_instant;  // written by advance(); the control thread reads it
  };

  void drain_member(std::size_t events_max);
  int advance(std::uint32_t shard, std::uint64_t now_ns);
  std::uint64_t nanoseconds_of(Instant at) const {
    if (at == Instant::max()) return UINT64_MAX;
    return start_ns_ +
           static_cast<std::uint64_t>((std::max(at, first_instant) - first_instant).count());
  }

  // The exchange pairs with the store.
  bool lock() override { return !locked_.exchange(true, std::memory_order_acquire); }
  void unlock() override {
    if (!pending.empty()) request_poll(now());  // so that the application reads before it waits
    locked_.store(false, std::memory_order_release);
  }
  Instant now() override { return callers_[0].now; }
  void wake_shard() override { shard_has_work_ = true; }
  void request_poll(Instant due) override { member_due_ = std::min(member_due_.load(), due); }
  void resolve(member::Lookup lookup) override {
    if (!resolve_numeric(lookup))
      lookup.done(std::unexpected("a polled node needs a numeric address"));
  }

  const std::uint64_t start_ns_;
  std::vector<Caller> callers_{settings().engine.shards};
  std::span<const StreamOp> ops_;  // not yet taken; belongs to the caller of shard 0
  std::atomic<bool> locked_ = false;
  // The inputs of deadline_ns(), from the thread of shard 0 and from the control thread.
  std::atomic<Instant> shard_due_ = first_instant, member_due_ = first_instant;
  std::atomic<bool> shard_has_work_ = false;
};

int PolledNode::advance(std::uint32_t shard, std::uint64_t now_ns) {
  if (stopped_) return fail(STARLING_ESTOPPED);
  const Duration age(static_cast<Duration::rep>(now_ns - start_ns_));
  if (age > age_max || first_instant + age < callers_[shard].now.load()) {
    return fail(STARLING_ECLOCK, "now_ns went backwards; use one monotonic clock for all calls");
  }
  callers_[shard].now.store(first_instant + age, std::memory_order_release);  // read by now()
  return STARLING_OK;
}

int PolledNode::poll(std::uint32_t shard, std::uint64_t now_ns, std::span<const starling_rx> rx,
                     std::span<starling_tx> tx, const Budget& budget,
                     starling_poll_result& result) {
  if (shard == 0 && !ops_.empty()) return fail(STARLING_EBUSY, "stream operations are pending");
  std::array<RxPacket, burst> received;
  std::array<TxPacket, burst> buffers;
  const std::size_t offered = std::min(rx.size(), burst), lent = std::min(tx.size(), burst);
  for (std::size_t i = 0; i < offered; ++i) {
    if (rx[i].bytes == nullptr && rx[i].length > 0) return fail_null();
    received[i] = {.from = endpoint_of(rx[i].from), .bytes = bytes_at(rx[i].bytes, rx[i].length)};
  }
  const std::size_t buffer_bytes = settings().engine.tx_buffer_bytes();
  for (std::size_t i = 0; i < lent; ++i) {
    if (tx[i].buffer == nullptr) return fail_null();
    if (tx[i].capacity < buffer_bytes) return fail(STARLING_EBUFFER);
    buffers[i].buffer = {static_cast<std::byte*>(tx[i].buffer), buffer_bytes};
  }
  if (const int code = advance(shard, now_ns)) return code;
  const Instant at = callers_[shard].now;
  if (shard == 0 && shard_has_work_) shard_has_work_ = false;
  const PollResult polled = engine().shards()[shard].poll(at, std::span(received).first(offered),
                                                          std::span(buffers).first(lent), budget);
  for (std::size_t i = 0; i < polled.tx_count; ++i) {
    tx[i].to = address_of(buffers[i].to);
    tx[i].length = buffers[i].bytes;
  }
  Instant due = polled.rx_consumed < rx.size() ? at : polled.next_due;
  if (callers_.size() > 1) due = std::min(due, at + shard_poll_interval);
  if (shard == 0) {
    ops_ = engine().shard().take_stream_ops();
    shard_due_.store(due, std::memory_order_release);  // read by deadline_ns()
  }
  result = {polled.rx_consumed, polled.tx_count, nanoseconds_of(due)};
  return STARLING_OK;
}

int PolledNode::on_stream(std::uint64_t now_ns, const StreamEvent& event) {
  Shard& shard = engine().shard();
  if (!ops_.empty() || !shard.accepts_stream_events()) return fail(STARLING_EBUSY);
  if (const int code = advance(0, now_ns)) return code;
  const bool taken = shard.on_stream(now(), event);
  ops_ = shard.take_stream_ops();
  shard_has_work_ = true;
  return taken ? STARLING_OK : fail(STARLING_EBUSY);
}

int PolledNode::next_stream_op(starling_stream_op& op) {
  if (ops_.empty()) return 0;
  const StreamOp& next = ops_.front();
  ops_ = ops_.subspan(1);
  op = {.action = static_cast<starling_stream_action>(next.kind),
        .stream = static_cast<std::uint32_t>(next.stream),
        .to = address_of(next.to),
        .bytes = next.bytes.data(),
        .length = next.bytes.size()};
  return 1;
}

void PolledNode::drain_member(std::size_t events_max) {
  if (!stopped_) member().large_events().step(large_bytes_max);
  const member::Timers& timers = member().context().timers;
  bool more = true, timers_ran = false;
  for (std::size_t total = 0; more && total < silent_events_max && !stopped_;) {
    // At least one from each kind of ring.
    const std::size_t drained = member().drain(std::max<std::size_t>(events_max, 2));
    const bool timer_due = timers.next() <= now() && !std::exchange(timers_ran, true);
    if (timer_due) member().run_timers();
    if (drained > 0 || timer_due) report_readiness();
    total += drained;
    more = drained > 0 && pending.empty();
  }
  more |= member().large_events().waits();
  member_due_.store(more ? now() : timers.next(), std::memory_order_release);  // for deadline_ns()
}

// Events stay in the engine until the application asks for one, so the engine's backpressure
// applies.
int PolledNode::next_events(std::span<starling_event> events, int timeout_ms) {
  if (timeout_ms != 0) return fail(STARLING_EINVAL, "a polled node needs a timeout_ms of 0");
  return call_node(this, [&] {
    // A subscription refills the queue as it is read, so it must not keep the member waiting.
    if (pending.bytes() == 0) drain_member(events.size());
    return static_cast<int>(pending.pop(events));
  });
}

template <class Work>
int on_shard(starling_node* node, std::uint32_t shard, Work&& body) {
  if (node == nullptr) return fail_null();
  if (node->kind != NodeKind::polled) return fail(STARLING_EUNSUPPORTED, "not a polled node");
  auto& polled = static_cast<PolledNode&>(*node);
  return polled.on_shard(shard, [&] { return body(polled); });
}

// Returns the settings and their footprint.
Result<std::pair<Settings, std::size_t>> polled_settings(const starling_config& config) {
  Result<Settings> settings = settings_of(config, NodeKind::polled);
  if (!settings) return std::unexpected(settings.error());
  if (settings->engine.name.empty()) return invalid("a polled node needs \"node_name\"");
  const std::string& own = settings->advertise.empty() ? settings->bind : settings->advertise;
  const auto advertise = io::endpoint_from(own, default_port);
  if (!advertise) return invalid("a polled node needs a numeric \"advertise\" address");
  settings->engine.advertise = advertise->endpoint;
  if (!settings->start_join.empty()) {
    return invalid("a polled node cannot wait for \"start_join\"; use \"retry_join\"");
  }
  for (const std::string& seed : settings->retry_join) {
    if (!io::endpoint_from(seed, default_port)) return invalid("not a numeric address: " + seed);
  }
  const Result<std::size_t> bytes = Node::footprint(settings->engine, settings->remote_max());
  if (!bytes) return std::unexpected(bytes.error());
  return std::pair(std::move(*settings), *bytes);
}

int check_memory(const std::byte* memory, std::size_t bytes, std::size_t footprint) {
  if (memory == nullptr) return bytes == 0 ? STARLING_OK : fail_null();
  if (reinterpret_cast<std::uintptr_t>(memory) % cache_line_bytes != 0 || bytes < footprint) {
    return fail(STARLING_ENOMEM,
                member::format_text("the memory block needs {} bytes, aligned to 64", footprint));
  }
  // Reading an untouched private mapping does not make it resident.
  const bool zeroed =
      memory[0] == std::byte{} && std::memcmp(memory, memory + 1, footprint - 1) == 0;
  return zeroed ? STARLING_OK : fail(STARLING_ENOTZEROED);
}

}  // namespace

size_t starling_footprint(const starling_config* config) {
  const std::int64_t bytes = guarded([&]() -> std::int64_t {
    if (config == nullptr) return fail_null();
    const auto settings = polled_settings(*config);
    return settings ? static_cast<std::int64_t>(settings->second) : fail(settings.error());
  });
  return static_cast<std::size_t>(std::max<std::int64_t>(bytes, 0));
}

int starling_create(starling_config* config, void* memory, size_t bytes, uint64_t now_ns,
                    starling_node** node) {
  if (node != nullptr) *node = nullptr;
  if (config == nullptr || node == nullptr) return fail_null();
  return guarded([&]() -> int {
    auto settings = polled_settings(*config);
    if (!settings) return fail(settings.error());
    auto* const block = static_cast<std::byte*>(memory);
    if (const int code = check_memory(block, bytes, settings->second)) return code;
    auto polled = std::make_unique<PolledNode>(std::move(settings->first), now_ns);
    if (const auto made = polled->create(*config, {block, bytes}); !made) return fail(made.error());
    polled->member().large_events().release_with(
        std::bind_front(&PendingEvents::release, &polled->pending));
    polled->inner().start();
    *node = polled.release();
    return STARLING_OK;
  });
}

void starling_destroy(starling_node* node) {
  // The threads of a managed node do not exist in a child process, and cannot be joined.
  if (node != nullptr && (node->kind == NodeKind::polled || !node->forked())) delete node;
}

size_t starling_tx_buffer_size(const starling_node* node) {
  return node == nullptr ? 0 : node->settings().engine.tx_buffer_bytes();
}

int starling_poll(starling_node* node, uint32_t shard, uint64_t now_ns, const starling_rx* rx,
                  size_t rx_count, starling_tx* tx, size_t tx_count, starling_poll_result* result) {
  return starling_poll_budget(node, shard, now_ns, rx, rx_count, tx, tx_count, nullptr, result);
}

int starling_poll_budget(starling_node* node, uint32_t shard, uint64_t now_ns,
                         const starling_rx* rx, size_t rx_count, starling_tx* tx, size_t tx_count,
                         const starling_budget* budget, starling_poll_result* result) {
  if (result != nullptr) *result = {.deadline_ns = now_ns};
  if (result == nullptr || tx == nullptr || (rx == nullptr && rx_count > 0)) return fail_null();
  // With fewer buffers, timers would never fire.
  if (tx_count < Shard::tx_buffers_min) return fail(STARLING_EINVAL, "tx_count is below 8");
  starling_budget given{};
  if (const int code = read_versioned(budget, &given, sizeof given)) return code;
  const Budget time{.clock = given.clock, .context = given.context, .until = given.until};
  return on_shard(node, shard, [&](PolledNode& polled) {
    return polled.poll(shard, now_ns, {rx, rx_count}, {tx, tx_count}, time, *result);
  });
}

uint64_t starling_deadline(const starling_node* node) {
  if (node == nullptr || node->kind != NodeKind::polled) return 0;
  return static_cast<const PolledNode*>(node)->deadline_ns();
}

int starling_on_stream(starling_node* node, uint64_t now_ns, const starling_stream_event* event) {
  if (event == nullptr || (event->bytes == nullptr && event->length > 0)) return fail_null();
  // C allows any integer in an enum, but C++ must not load one that is out of range.
  unsigned change = 0;
  static_assert(sizeof change == sizeof event->change);
  std::memcpy(&change, &event->change, sizeof change);
  if (change > STARLING_STREAM_FAILED) return fail(STARLING_EINVAL, "unknown stream change");
  if (change == STARLING_STREAM_ACCEPTED && !is_accepted(StreamId{event->stream})) {
    return fail(STARLING_EINVAL, "an accepted stream needs an id of at least 2^31");
  }
  if (change == STARLING_STREAM_CONNECTED && is_accepted(StreamId{event->stream})) {
    return fail(STARLING_EINVAL, "STARLING_STREAM_CONNECTED applies only to an outgoing stream");
  }
  return on_shard(node, 0, [&](PolledNode& polled) {
    if (!polled.settings().engine.swim.streams) return fail(STARLING_EINVAL, "streams are off");
    return polled.on_stream(now_ns, {.kind = static_cast<StreamEvent::Kind>(change),
                                     .stream = StreamId{event->stream},
                                     .peer = endpoint_of(event->peer),
                                     .bytes = bytes_at(event->bytes, event->length),
                                     .error_number = event->error_number});
  });
}

int starling_stream_owes_response(starling_node* node, uint32_t stream) {
  return on_shard(node, 0,
                  [&](PolledNode& polled) { return polled.owes_response(StreamId{stream}); });
}

int starling_next_stream_op(starling_node* node, starling_stream_op* op) {
  if (op == nullptr) return fail_null();
  return on_shard(node, 0, [&](PolledNode& polled) { return polled.next_stream_op(*op); });
}
