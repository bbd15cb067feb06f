// The managed node (lib/include/starling/managed.h).
//
// Each shard has a thread, which never takes the lock, so the application cannot delay an ack. A
// control thread polls the member::Member. The application's threads make requests under the lock.
// One that waits for events takes them from the shards itself, which saves a wakeup.
#include <unistd.h>

#include <poll.h>
#include <climits>
#include <condition_variable>
#include <cstring>
#include <mutex>

#include "io/address_watch.h"
#include "io/advertise.h"
#include "io/bind.h"
#include "io/host_names.h"
#include "io/sockets/transport.h"
#include "io/storage/file_storage.h"
#include "io/storage/text_file.h"
#include "io/thread/doorbell.h"
#include "io/thread/run_shard.h"
#include "io/thread/thread.h"
#include "lib/c/backbone.h"
#include "lib/c/node.h"
#include "lib/c/unread_events.h"

using namespace starling;
using namespace starling::capi;

namespace {

using Transports = std::vector<std::unique_ptr<io::Transport>>;

constexpr std::size_t events_per_poll = 1'024, events_per_step = 128;
// An application that reads nothing for this long no longer slows down senders.
constexpr Duration stall_timeout = std::chrono::seconds(1);
// With the KV store or ordering the logs never pause, so the queue must hold the events that arrive
// while an active reader waits for a CPU. With separate replies, it must hold the content of the
// log rings.
constexpr std::size_t unpaused_queue_bytes_min = 16u << 20;

std::unexpected<Failure> system_failure(std::string text) {
  return std::unexpected(Failure{STARLING_ESYSTEM, std::move(text)});
}

std::vector<io::Transport*> pointers_to(const Transports& transports) {
  std::vector<io::Transport*> pointers;
  for (const auto& transport : transports) pointers.push_back(transport.get());
  return pointers;
}

class ManagedNode final : public starling_node {
 public:
  ManagedNode(Settings settings, Transports transports)
      : starling_node(NodeKind::managed, std::move(settings)), transports_(std::move(transports)) {}
  ~ManagedNode() override;

  // These take the lock themselves.
  Result<void> start_threads();
  Result<void> join_at_start();
  int leave_within(Duration timeout);
  int save_and_end();
  int next_events(std::span<starling_event> events, int timeout_ms) override;

  // Async-signal-safe.
  void interrupt() {
    interrupted_ = true;  // taken by next_events()
    reader_wakeup_.ring();
  }

  // The caller holds the lock.
  int event_descriptor() const { return readable_.descriptor(); }
  int reply_descriptor() const { return replied_.descriptor(); }
  int next_reply(starling_event& event);

 private:
  // Shared with the threads of name lookups, which cannot be canceled and may outlive the node.
  struct Shared {
    std::mutex mutex;    // the node's lock
    bool ended = false;  // the node is being destroyed
  };

  Result<node::Storage*> open_storage(Settings& settings) override;
  Result<void> restore_events(const std::string& path);
  std::string save_events();
  void end_threads();
  void run_control();
  Instant poll_member();
  Instant drain_member();
  void on_event(const Event& event) override;
  void on_shard_events();
  bool wait_for_events(Duration at_most);
  bool reader_is_behind() const;
  // The logs that must wait for an active reader.
  struct Pause {
    bool all = false, peers = false;
  };
  Pause needed_pause();
  void limit_queue();
  Instant senders_wait_until();
  void wake_shards();

  bool lock() override {
    shared_->mutex.lock();
    return true;
  }
  void unlock() override;
  Pairs transport_counters() const override;
  Instant now() override { return io::MonotonicClock::now(); }
  void wake_shard() override { transports_.front()->wake(); }
  void request_poll(Instant) override {
    if (!polling_) work_.ring();
  }
  void resolve(member::Lookup lookup) override;
  bool is_own(const Endpoint& at) const override {
    return starling_node::is_own(at) ||
           io::listens_at(transports_.front()->bound(), at, io::interface_addresses());
  }
  std::expected<std::unique_ptr<member::Runner>, std::string> start_engine(
      EngineOptions options, member::MemberOptions member) override {
    return backbone_.start(std::move(options), member);
  }
  void on_name_lost(const std::string& name) override {
    starling_node::on_name_lost(name);
    wake_shards();
    work_.ring();
  }

  const Transports transports_;
  io::ShardWakeups wakeups_{pointers_to(transports_)};
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>();
  io::Doorbell work_;      // wakes the control thread
  io::Doorbell readable_;  // rung while events are pending
  io::Doorbell replied_;   // rung while replies are pending
  io::Doorbell reader_wakeup_;
  // The shard that clears the first flag wakes the reader instead of the control thread.
  std::atomic<bool> reader_waits_ = false, interrupted_ = false;
  std::condition_variable polled_;
  std::atomic<bool> reading_ = false;
  std::optional<io::FileStorage> storage_;
  std::optional<io::AddressWatch> address_watch_;
  Backbone backbone_{*this, settings(), transports_.front()->bound(), work_};
  std::vector<io::Thread> threads_;

  bool polling_ = false, was_readable_ = false, had_replies_ = false, out_of_memory_ = false;
  Pause pause_;             // as of the last unlock(), or of the reader's last drain
  Instant unread_since_{};  // the last read, or the arrival of an event in an empty queue
  std::optional<std::string> join_error_;  // empty after a successful "start_join"
  std::optional<Error> leave_result_;
  std::uint64_t restored_ = 0;  // the events in the file of the earlier run, until all are read
  bool resumes_from_peers_ = false;  // the node is stopping, and its next run can read the logs
};

ManagedNode::~ManagedNode() {
  end_threads();
  address_watch_.reset();
  destroy_member();
}

void ManagedNode::end_threads() {
  {
    const std::lock_guard guard(shared_->mutex);
    shared_->ended = stopped_ = true;
  }
  wake_shards();
  work_.ring();
  threads_.clear();
}

Result<node::Storage*> ManagedNode::open_storage(Settings& settings) {
  if (settings.data_dir.empty()) return nullptr;
  io::StatePaths paths = io::in_data_directory(settings.data_dir);
  paths.handlers = paths.handlers.substr(0, paths.handlers.rfind('/')) + "/events";
  auto lock = io::lock_data_directory(settings.data_dir);
  auto files = lock ? io::read_state_files(paths) : std::unexpected(lock.error());
  if (!files) return system_failure(files.error());
  if (const auto restored = restore_events(paths.handlers); !restored)
    return std::unexpected(restored.error());
  storage_.emplace(
      paths, [this] { work_.ring(); }, std::move(*lock));
  EngineOptions& engine = settings.engine;
  auto earlier = storage_->open_snapshot(settings, engine.clock_incarnation, random());
  if (!earlier) return system_failure(earlier.error());
  settings.earlier = std::move(*earlier);
  node::restore(settings.earlier, engine);
  if (!files->keyring.empty()) engine.keyring = files->keyring;
  if (engine.services.kv) saved_kv = std::move(files->kv);
  if (files->tags != node::RuntimeTags{} && !engine.plain_memberlist()) {
    settings.saved_tags = files->tags;
    const auto meta = encode_own_tags(files->tags.applied_to(settings.tags), settings);
    if (!meta) return invalid(meta.error().text + "; to drop the saved tags, remove " + paths.tags);
    engine.meta = *meta;
  }
  return &*storage_;
}

Result<void> ManagedNode::restore_events(const std::string& path) {
  if (!io::file_exists(path) && errno == ENOENT) return {};
  const auto content = io::read_text_file(path, SSIZE_MAX);
  if (!content) return system_failure(content.error());
  if (!restore_unread(*content, pending))
    return system_failure(path + " is damaged; move the file aside to start without it");
  restored_ = pending.progress().accepted;
  return {};
}

// Returns an error, or "". The last checkpoint passes the unread events only if their file is
// durable.
std::string ManagedNode::save_events() {
  inner().end_delivery();
  if (!out_of_memory_) member().drain(SIZE_MAX);  // no log repeats the gossiped events
  const node::Checkpoints::Progress read = pending.progress();
  if (read.passed == read.accepted) return {};
  node::SavedFile& file = inner().handlers_file;
  file.save(save_unread(pending));
  file.flush();
  std::string error = storage_->finish(node::SavedFile::write_timeout);
  if (file.pending())
    inner().checkpoints()->watch(node::Checkpoints::Stage::consumers, {[read] { return read; }});
  return error;
}

int ManagedNode::save_and_end() {
  end_threads();
  if (!storage_) return STARLING_OK;
  const Instant until = now() + node::SavedFile::write_timeout;
  std::string error = save_events();
  inner().close();
  if (const std::string last = storage_->finish(until - now()); error.empty()) error = last;
  return error.empty() ? STARLING_OK : fail(STARLING_ESYSTEM, error);
}

void ManagedNode::wake_shards() {
  for (const auto& transport : transports_) transport->wake();
}

Pairs ManagedNode::transport_counters() const {
  using io::TransportStats;
  const auto total = [this](std::uint64_t TransportStats::*field) {
    std::uint64_t sum = 0;
    for (const auto& transport : transports_) sum += transport->stats().*field;
    return std::to_string(sum);
  };
  return {{"transport_send_failed", total(&TransportStats::send_failed)},
          {"transport_accept_failed", total(&TransportStats::accept_failed)},
          {"transport_socket_drops", total(&TransportStats::socket_drops)}};
}

Result<void> ManagedNode::start_threads() {
  if (!work_.open() || !readable_.open() || !reader_wakeup_.open() ||
      (pending.replies() != nullptr && !replied_.open()))
    return system_failure("failed to create an eventfd");
  if (cell) {
    if (const auto port = backbone_.open_port({}); !port) return system_failure(port.error());
  }
  std::vector<std::function<void()>> bodies{[this] { run_control(); }};
  for (std::size_t i = 0; i < transports_.size(); ++i) {
    bodies.push_back([this, i] {
      io::run_shard(engine().shards()[i], *transports_[i], stopped_, [this] { on_shard_events(); },
                    {.wakeups = transports_.size() > 1 ? &wakeups_ : nullptr, .shard = i});
    });
  }
  threads_.reserve(bodies.size());
  for (std::function<void()>& body : bodies) {
    auto thread = io::Thread::start_without_signals(std::move(body));
    if (!thread) return system_failure(thread.error());
    pthread_setname_np(thread->handle(), threads_.empty() ? "starling" : "starling-shard");
    threads_.push_back(std::move(*thread));
  }
  return {};
}

Result<void> ManagedNode::join_at_start() {
  std::unique_lock guard(shared_->mutex);
  polled_.wait(guard, [this] { return members().mirror().size() > 0 || stopped_; });
  address_watch_.emplace(inner(), settings().engine.advertise.address);
  inner().start({.is_own = std::bind_front(&ManagedNode::is_own, this),
                 .on_started = [this](std::size_t, const Error& error) {
                   join_error_ = with_join_advice(error).text;
                 }});
  work_.ring();  // the node may be ready now
  polled_.wait(guard, [this] { return join_error_ || stopped_; });
  const std::string error = join_error_.value_or(starling_strerror(STARLING_ESTOPPED));
  if (!error.empty()) return std::unexpected(Failure{STARLING_EFAILED, error});
  return {};
}

int ManagedNode::leave_within(Duration timeout) {
  std::unique_lock guard(shared_->mutex);
  unread_since_ = {};  // the application reads no more events
  resumes_from_peers_ = storage_ && members().mirror().living() > 1;
  work_.ring();
  inner().leave({timeout / 2, drain_max, timeout / 2},
                [this](const Error& error) { leave_result_ = error; });
  polled_.wait_for(guard, timeout, [this] { return leave_result_ || stopped_; });
  if (stopped_) return STARLING_OK;
  if (leave_result_) return leave_result_->empty() ? STARLING_OK : fail(*leave_result_);
  return fail(STARLING_ETIMEOUT, "peers may not have received the leave or the last events");
}

// ---- the control thread -------------------------------------------------------------------------

void ManagedNode::run_control() {
  while (true) {
    work_.acknowledge();
    if (stopped_) break;
    Instant due{};
    lock();
    polling_ = true;
    try {
      due = poll_member();
    } catch (const std::bad_alloc&) {
      out_of_memory_ = stopped_ = true;
    }
    polling_ = false;
    unlock();
    polled_.notify_all();
    if (const Instant at = now(); due > at) work_.wait(due - at);
  }
  const std::lock_guard guard(shared_->mutex);
  backbone_.halt();
}

// An application that waits for a reply reads no events, and its request may need the logs.
bool ManagedNode::reader_is_behind() const {
  const bool awaits_reply = pending.replies() != nullptr && requests.size() > subscriptions;
  return pending.bytes() >= settings().event_queue_bytes / (awaits_reply ? 4 : 32);
}

// A broadcast completes only if this member's own log advances, and its caller may be the reader.
// The backlog of the peers' events therefore pauses only their logs.
ManagedNode::Pause ManagedNode::needed_pause() {
  if (!reader_is_behind()) return {};
  if (pending.replies() == nullptr || uses_kv || ordering) return {.all = true};
  const std::size_t share = settings().event_queue_bytes / 8;
  return {.all = member().user_events().drained() || pending.own_bytes() >= share,
          .peers = pending.bytes() - pending.own_bytes() >= share};
}

// Returns the end of the backpressure on user events, or Instant::max() if there is none.
Instant ManagedNode::senders_wait_until() {
  const Instant at = now();
  if (!reader_is_behind()) return Instant::max();
  // The logs keep the events that the queue would drop, unless that blocks the last broadcasts.
  if (resumes_from_peers_ && member().user_events().drained()) return at + stall_timeout;
  const Instant stalls_at = (was_readable_ ? unread_since_ : at) + stall_timeout;
  if (at < stalls_at) return stalls_at;
  pending.enforce_limit();
  return Instant::max();
}

void ManagedNode::limit_queue() {
  const bool unpaused = uses_kv || ordering || pending.replies() != nullptr;
  if (pending.bytes() >=
      std::max(settings().event_queue_bytes, unpaused ? unpaused_queue_bytes_min : 0))
    pending.enforce_limit();
}

// Within a step, large events must not pass the limit before the backpressure applies.
void ManagedNode::on_event(const Event& event) {
  limit_queue();
  starling_node::on_event(event);
  if (needed_pause().all && !uses_kv && !ordering) engine().events().pause_logs(true);
}

// Returns when to call it again. Key changes, votes and member events never wait for the
// application.
Instant ManagedNode::drain_member() {
  std::size_t drained = 0;
  Instant resume_at{};
  for (std::size_t step = 1; step > 0 && drained < events_per_poll; drained += step) {
    limit_queue();
    resume_at = senders_wait_until();
    // The retained logs can be the application's backlog only if it is their only reader.
    const Pause pause = resume_at != Instant::max() ? needed_pause() : Pause();
    uses_kv || ordering ? engine().set_consumer_lag(pause.all)
                        : engine().events().pause_logs(pause.all);
    if (pending.replies() != nullptr) engine().pause_peer_logs(pause.peers);
    step = member().drain(events_per_step);
  }
  return drained >= events_per_poll ? now() : resume_at;
}

Instant ManagedNode::poll_member() {
  backbone_.poll();
  const Instant drain_at = drain_member();
  if (storage_) storage_->complete();
  const Instant due = member().run_timers();
  report_readiness();
  if (has_left && drain_at == Instant::max()) reader_wakeup_.ring();  // its wait may end now
  member().commands().flush();
  return std::min({due, drain_at, backbone_.due()});
}

// The exchange pairs with that in wait_for_events().
void ManagedNode::on_shard_events() {
  (reader_waits_.exchange(false) ? reader_wakeup_ : work_).ring();
}

void ManagedNode::resolve(member::Lookup lookup) {
  if (resolve_numeric(lookup)) return;
  // The member runs Joiner::steps_max() lookups for joins, and one per configured seed.
  auto thread = io::Thread::start_without_signals([this, shared = shared_, lookup] {
    guarded([&]() -> int {
      const auto found = io::resolve_endpoints(lookup.target, lookup.default_port);
      const std::lock_guard guard(shared->mutex);
      if (shared->ended) return STARLING_OK;
      work_.ring();
      if (found) lookup.done(member::JoinTarget{.text = lookup.target, .endpoints = *found});
      if (!found) lookup.done(std::unexpected(found.error()));
      return STARLING_OK;
    });
  });
  if (!thread) return lookup.done(std::unexpected(thread.error()));
  thread->detach();
}

// ---- the application's events -------------------------------------------------------------------

void ManagedNode::unlock() {
  const bool readable = !pending.empty() || out_of_memory_;
  if (std::exchange(was_readable_, readable) != readable) {
    readable ? readable_.ring() : readable_.acknowledge();
    unread_since_ = now();
  }
  const bool replied =
      pending.replies() != nullptr && (!pending.replies()->empty() || out_of_memory_);
  if (std::exchange(had_replies_, replied) != replied)
    replied ? replied_.ring() : replied_.acknowledge();
  const Pause before = std::exchange(pause_, needed_pause());
  if ((before.all && !pause_.all) || (before.peers && !pause_.peers)) work_.ring();
  // Read by MessageInbox. A message that the engine has acked must not be dropped later.
  messages_paused_.store(!accepts_messages(), std::memory_order_relaxed);
  shared_->mutex.unlock();
}

// Returns true if the caller must drain the member.
bool ManagedNode::wait_for_events(Duration at_most) {
  std::array<pollfd, 2> bells{
      {{reader_wakeup_.descriptor(), POLLIN, 0}, {readable_.descriptor(), POLLIN, 0}}};
  const auto timeout = std::chrono::ceil<std::chrono::milliseconds>(
      std::min<Duration>(at_most, std::chrono::hours(1)));
  reader_waits_ = true;
  if (::poll(bells.data(), bells.size(), static_cast<int>(timeout.count())) < 0 && errno == EINTR)
    interrupted_ = true;
  if (bells[0].revents != 0) reader_wakeup_.acknowledge();
  return !reader_waits_.exchange(false);
}

int ManagedNode::next_events(std::span<starling_event> events, int timeout_ms) {
  if (forked()) return fail(STARLING_EFORK);
  const ExclusiveCall exclusive(reading_);
  if (!exclusive.entered()) return fail(STARLING_ECONCURRENT, "another thread is reading events");
  Instant at = now();
  const Instant until =
      timeout_ms < 0 ? Instant::max() : at + std::chrono::milliseconds(timeout_ms);
  for (bool drains = false;; drains = wait_for_events(until - at), at = now()) {
    const int result = call_node(this, [&] {
      bool drained = false;
      if ((drains || (has_left && pending.empty())) && !stopped_) {
        const int code = guarded([&]() -> int {
          drained = drain_member() == Instant::max();
          if (!drained) work_.ring();
          pause_ = needed_pause();
          report_readiness();
          return STARLING_OK;
        });
        if (code != STARLING_OK) out_of_memory_ = stopped_ = true;
      }
      if (timeout_ms != 0 && interrupted_.exchange(false)) return fail(STARLING_EINTR);
      if (pending.empty()) {
        if (out_of_memory_) return fail(STARLING_ENOMEM);
        const bool ended = stopped_ || (has_left && drained && requests.size() == subscriptions);
        return ended && timeout_ms < 0 ? fail(STARLING_ESTOPPED) : 0;
      }
      // Otherwise a worker's results would accumulate behind its jobs, until its broadcasts wait. A
      // caller that reads during a broadcast cannot block itself.
      const bool own_first = pending.own_bytes() >= settings().event_queue_bytes / 32 &&
                             member().user_events().drained();
      const std::size_t count = own_first ? pending.pop_own_first(events) : pending.pop(events);
      unread_since_ = at;
      if (restored_ > 0 && pending.progress().passed >= restored_) {
        restored_ = 0;
        PendingEvents none(0);
        inner().handlers_file.save(save_unread(none));
      }
      return static_cast<int>(count);
    });
    if (result != 0 || at >= until) return result;
  }
}

int ManagedNode::next_reply(starling_event& event) {
  if (event.size < offsetof(starling_event, result))
    return fail(STARLING_EINVAL, "the event's `size` is not set to sizeof(starling_event)");
  starling_event own{};
  if (pending.replies()->pop({&own, 1}) == 0) return out_of_memory_ ? fail(STARLING_ENOMEM) : 0;
  own.size = event.size;
  std::memcpy(&event, &own, std::min(own.size, sizeof own));
  return 1;
}

// ---- starting -----------------------------------------------------------------------------------

Result<Transports> open_transports(const Settings& settings) {
  const auto bind = io::resolve_endpoint(settings.bind, default_port);
  if (!bind) return invalid("invalid value for \"bind\": " + bind.error());
  // The options size the sockets' buffers, and the real address is known only after the bind.
  EngineOptions engine = settings.engine;
  engine.advertise = {IpAddress::v4(127, 0, 0, 1), default_port};
  if (const auto valid = Node::footprint(engine, 0); !valid) return std::unexpected(valid.error());
  io::TransportOptions options{.bind = *bind,
                               .shards = engine.shards,
                               .tx_buffer_bytes = engine.tx_buffer_bytes(),
                               .streams_max = engine.capacity.streams_max};
  Transports transports;
  for (; options.shard < options.shards; ++options.shard) {
    auto sockets = io::bind_sockets(options);
    if (!sockets) return system_failure(sockets.error());
    options.bind = sockets->bound;
    auto transport = io::SocketTransport::create(options, std::move(*sockets));
    if (!transport) return system_failure(transport.error());
    transports.push_back(std::move(*transport));
  }
  return transports;
}

std::expected<io::Advertised, std::string> choose_advertised(const Settings& settings,
                                                             const Endpoint& bound) {
  if (settings.advertise.empty())
    return io::advertised(
        bound, io::interface_addresses(),
        io::is_wildcard(bound.address) ? io::seed_addresses(settings) : std::vector<IpAddress>());
  const auto given = io::resolve_endpoint(settings.advertise, bound.port);
  if (!given) return std::unexpected("invalid value for \"advertise\": " + given.error());
  return io::Advertised{.endpoint = *given};
}

int start_node(starling_config& config, starling_node*& node) {
  Result<Settings> settings = settings_of(config, NodeKind::managed);
  if (!settings) return fail(settings.error());
  EngineOptions& engine = settings->engine;
  if (std::array<char, 256> host{}; engine.name.empty()) {
    if (gethostname(host.data(), host.size() - 1) == 0) engine.name = host.data();
  }
  Result<Transports> transports = open_transports(*settings);
  if (!transports) return fail(transports.error());
  const Endpoint bound = transports->front()->bound();
  const auto advertised = choose_advertised(*settings, bound);
  if (!advertised) return fail(STARLING_EINVAL, advertised.error());
  engine.advertise = advertised->endpoint;
  // Seeds without a port get this one, so it must not be one that the kernel has chosen.
  engine.bind_port_or_zero = settings->bind.ends_with(":0") ? default_port : bound.port;

  auto managed = std::make_unique<ManagedNode>(std::move(*settings), std::move(*transports));
  if (config.separates_replies) {
    managed->pending.separate_replies();
    managed->pending.separate_own(managed->settings().engine.name);
  }
  if (const auto made = managed->create(config, {}); !made) return fail(made.error());
  if (!advertised->warning.empty()) managed->member().context().log.warn("{}", advertised->warning);
  if (const auto started = managed->start_threads(); !started) return fail(started.error());
  if (const auto joined = managed->join_at_start(); !joined) return fail(joined.error());
  node = managed.release();
  return STARLING_OK;
}

int check_managed(const starling_node* node) {
  if (node == nullptr) return fail_null();
  if (node->kind != NodeKind::managed) return fail(STARLING_EUNSUPPORTED, "not a managed node");
  return node->forked() ? fail(STARLING_EFORK) : STARLING_OK;
}

int check_replies(starling_node* node) {
  if (const int code = check_managed(node)) return code;
  if (node->pending.replies() != nullptr) return STARLING_OK;
  return fail(STARLING_EUNSUPPORTED, "call starling_config_separate_replies() before the start");
}

}  // namespace

int starling_start(starling_config* config, starling_node** node) {
  if (node != nullptr) *node = nullptr;
  if (config == nullptr || node == nullptr) return fail_null();
  return guarded([&] { return start_node(*config, *node); });
}

int starling_event_fd(starling_node* node) {
  if (const int code = check_managed(node)) return code;
  return static_cast<ManagedNode*>(node)->event_descriptor();
}

int starling_config_separate_replies(starling_config* config) {
  if (config == nullptr) return fail_null();
  config->separates_replies = true;
  return STARLING_OK;
}

int starling_reply_fd(starling_node* node) {
  if (const int code = check_replies(node)) return code;
  return static_cast<ManagedNode*>(node)->reply_descriptor();
}

int starling_next_reply(starling_node* node, starling_event* event) {
  if (const int code = check_replies(node)) return code;
  if (event == nullptr) return fail_null();
  return call_node(node, [&] { return static_cast<ManagedNode*>(node)->next_reply(*event); });
}

void starling_interrupt(starling_node* node) {
  if (node != nullptr && node->kind == NodeKind::managed && !node->forked())
    static_cast<ManagedNode*>(node)->interrupt();
}

int starling_stop(starling_node* node, int leave_timeout_ms) {
  if (node == nullptr) return STARLING_OK;
  if (const int code = check_managed(node)) return code;
  const std::unique_ptr<ManagedNode> managed(static_cast<ManagedNode*>(node));
  return guarded([&] {
    const std::chrono::milliseconds timeout(leave_timeout_ms < 0 ? INT_MAX : leave_timeout_ms);
    const int left = leave_timeout_ms != 0 ? managed->leave_within(timeout) : STARLING_OK;
    const int saved = managed->save_and_end();
    return saved != STARLING_OK ? saved : left;
  });
}
