#include "agent/ordered_broadcast.h"

#include "agent/base/go_text.h"
#include "agent/cluster/journal_factory.h"
#include "agent/config/config.h"
#include "core/base/rng.h"

namespace starling::agent {
namespace {

constexpr std::size_t delivered_payload_bytes_max = 2U << 20;  // a larger buffer is not reused

// The configuration has been validated, so the key is valid or empty.
std::vector<std::byte> sequencer_key_from(const std::string& base64) {
  const std::string raw = base64_decode(base64).value_or("");
  const Bytes bytes = as_bytes(raw);
  return {bytes.begin(), bytes.end()};
}

order::OrderOptions order_options(const Config& config, order::Journal* journal,
                                  std::uint64_t seed) {
  const Duration gossip_interval = SwimOptions::of(*profile_from(config.profile)).gossip_interval;
  order::OrderOptions options{
      .self = config.node_name,
      .seed = seed,
      .verified_topics = config.order_verified,
      .signing_key = sequencer_key_from(config.sequencer_key),
      .serf_event_bytes_max = static_cast<std::size_t>(config.user_event_size_limit),
      .gap_time = config.order_gap_time,
      .time_delay = 7 * gossip_interval,
      .spread_time = 10 * gossip_interval,
      .retention_bytes = static_cast<std::size_t>(config.order_retention),
      .journal = journal,
      .sequencer_topics = config.sequencer,
      .journal_retention_bytes = static_cast<std::size_t>(config.journal_retention)};
  for (const std::string& key : config.order_public_keys) {
    options.public_keys.push_back(sequencer_key_from(key));
  }
  return options;
}

}  // namespace

// Passes the Ordering's events to the engine. While the engine's ring is full, it keeps them and
// takes turns with the clients that send plain events, so that neither can starve the other.
class OrderedBroadcast::Outbox final : public EventSender,
                                       public std::enable_shared_from_this<Outbox> {
 public:
  explicit Outbox(EventQueue& queue) : queue_(queue) {}

  void send(commands::UserEvent event) {
    event.payload = event.content();
    event.borrowed_payload = {};
    if (waiting_.empty() && queue_.submit(event, shared_from_this())) return;
    waiting_.push_back(record_of({.what = event}));
  }
  void on_space() override {
    for (; !waiting_.empty(); waiting_.pop_front()) {
      const Command command = decode_command(waiting_.front());
      if (!queue_.submit(std::get<commands::UserEvent>(command.what), shared_from_this())) return;
    }
  }
  bool takes_result(const events::Done& done) override {
    if (ordering != nullptr) ordering->on_broadcast_done(done);
    return true;
  }
  void on_done(std::string_view, std::string_view) override {}

  order::Ordering* ordering = nullptr;  // the queue may keep this object longer than the Ordering

 private:
  EventQueue& queue_;
  std::deque<std::vector<std::byte>> waiting_;  // the Ordering bounds their size
};

OrderedBroadcast::OrderedBroadcast(Parts parts, const Keyring& keyring,
                                   std::optional<kv::MapFile> map)
    : parts_(std::move(parts)),
      loop_(parts_.engine.loop()),
      dispatcher_(parts_.engine),
      outbox_(std::make_shared<Outbox>(parts_.engine.user_events())),
      map_({.config = parts_.config,
            .loop = loop_,
            .log = parts_.log,
            .post = dispatcher_,
            .broadcast =
                [this](const commands::UserEvent& event, std::function<void(bool ok)> done) {
                  parts_.engine.send(event, [done = std::move(done)](const events::Done& answer) {
                    done(answer.result == CommandResult::ok);
                  });
                },
            .on_change = parts_.on_change,
            .rejoins = parts_.rejoins,
            .seed = Rng(parts_.seed).next()},
           std::move(map)) {
  if (!parts_.config.sequencer.empty()) {
    journal_ = make_journal(parts_.config, keyring, loop_, parts_.log, [this] { request_poll(); });
  }
  outbox_->ordering = &ordering_.emplace(order_options(parts_.config, journal_.get(), parts_.seed),
                                         keyring, static_cast<order::Host&>(*this), order_now());
  dispatcher_.read({DirectMessageKind::failed_request, DirectMessageKind::failed,
                    DirectMessageKind::client_frame, DirectMessageKind::server_frame,
                    DirectMessageKind::head_notice},
                   [this](const ReplyTo& from, Bytes message) {
                     ordering_->on_direct_message(EventLoop::now(), from, message);
                   });
  dispatcher_.read({DirectMessageKind::kv_checksums, DirectMessageKind::key_versions,
                    DirectMessageKind::kv_entries, DirectMessageKind::key_request},
                   [this](const ReplyTo& from, Bytes message) { map_.take(from, message); });
  request_poll();
}

OrderedBroadcast::~OrderedBroadcast() {
  outbox_->ordering = nullptr;
  ordering_.reset();
  journal_.reset();
  for (const EventLoop::TimerId timer : {requested_poll_, timed_poll_}) loop_.cancel(timer);
}

void OrderedBroadcast::on_member(const events::Member& member) {
  const bool hosted =
      member.name == parts_.config.node_name || parts_.is_hosted_member(member.name);
  ordering_->on_member(EventLoop::now(), member, hosted);
  map_.set_members(parts_.members.living());
}

bool OrderedBroadcast::take(const events::User& event) {
  if (event.stamp.empty()) return false;
  if (stamp_kind(event.stamp) == StampKind::kv) {
    map_.take(event);
  } else {
    ordering_->on_event(EventLoop::now(), event);
  }
  return true;
}

void OrderedBroadcast::add_stats(Tags& numbers) const {
  map_.add_stats(numbers);
  if (journal_) numbers["sequencer"] = to_text(ordering_->sequencer_state());
  numbers["direct_messages_dropped"] = std::to_string(parts_.engine.best_effort_dropped());
}

void OrderedBroadcast::broadcast(const commands::UserEvent& event) {
  outbox_->send(event);
  request_poll();  // which wakes the shard
}

void OrderedBroadcast::advertise(std::string_view topics, std::uint64_t since) {
  TagsRequest change{.tags = {}, .delete_tags = {order::sequencer_tag, order::since_tag}};
  if (!topics.empty()) {
    change.tags[order::sequencer_tag] = topics;
    if (since != 0) change.tags[order::since_tag] = std::to_string(since);
  }
  change_tags_(change);
}

// The loop runs a due timer after the ready descriptors of the same iteration.
void OrderedBroadcast::request_poll() {
  if (requested_poll_ != 0) return;
  requested_poll_ = loop_.after(Duration::zero(), [this] {
    requested_poll_ = 0;
    poll();
  });
}

void OrderedBroadcast::poll() {
  const Instant due = ordering_->poll(order_now());
  parts_.engine.flush();
  if (due == Instant::max() || (timed_poll_ != 0 && timed_poll_at_ <= due)) return;
  loop_.cancel(timed_poll_);
  timed_poll_at_ = due;
  timed_poll_ = loop_.at(due, [this] {
    timed_poll_ = 0;
    poll();
  });
}

void OrderedBroadcast::deliver(const order::Delivery& delivery) {
  if (delivery.kind != order::Delivery::Kind::event || delivery.already_delivered) return;
  assign(delivery, nullptr, delivered_);
  parts_.on_ordered(delivered_);
  if (delivery.payload.size() > delivered_payload_bytes_max) std::string().swap(delivered_.payload);
}

// A client that fills the space registers again, behind the others.
void OrderedBroadcast::on_space() {
  while (!waiting_for_space_.empty() && ordering_->has_space()) {
    const std::function<void()> callback = std::move(waiting_for_space_.front());
    waiting_for_space_.pop_front();
    callback();
  }
}

void OrderedBroadcast::log(Severity severity, const char* key, std::string_view text) {
  if (severity == Severity::info) return parts_.log.routine(key).info("agent: {}", text);
  if (severity == Severity::warning) return parts_.log.refused(key).warn("agent: {}", text);
  parts_.log.refused(key).err("agent: {}", text);
}

}  // namespace starling::agent
