#include "agent/cluster/total_order.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "agent/base/go_text.h"
#include "agent/cluster/command_error.h"
#include "agent/members/mirror.h"
#include "order/journals/etcd_store.h"
#include "order/journals/file_store.h"
#include "order/journals/journal_thread.h"

namespace starling::agent {
namespace {

constexpr std::string_view etcd_prefix = "etcd:";
// How long a sequencer waits for a peer before it starts alone.
constexpr Duration isolated_start_delay = std::chrono::seconds(2);
// How long a sequencer waits after it sees its first peer, so that it learns of all members and
// other sequencers before it starts.
constexpr Duration peers_settle_time = std::chrono::milliseconds(500);
// How long this agent waits for a sequencer that left or failed to return, before it checks again
// whether it may sequence those topics.
constexpr Duration return_time = Sequencers::tag_grace_time;
// A sequencer that started without peers sends this many failed-sequencer queries, return_time
// apart, once it has peers. One is not enough, because the first peers may also be new to the
// cluster.
constexpr int asks_alone = 6;
constexpr Duration longest_timeout = std::chrono::hours(1);

std::unique_ptr<order::Store> store_for(const Config& config, std::uint64_t seed) {
  const std::string_view journal = config.journal;
  if (!shares_journal(config)) {
    return std::make_unique<order::FileStore>(
        order::FileStore::Options{.directory = config.journal, .writer = config.node_name});
  }
  // Sequencers with the same topic list share a group and replace each other.
  return std::make_unique<order::EtcdStore>(
      order::EtcdStore::Options{.servers = split_comma_list(journal.substr(etcd_prefix.size())),
                                .group = journal_group(topics_of_sequencer(config.sequencer)),
                                .writer = config.node_name,
                                .nonce = seed});
}

// Decodes a key from a validated configuration.
std::optional<std::vector<std::byte>> key_from(const std::string& base64) {
  const auto raw = base64_decode(base64);
  if (!raw || raw->size() != order::SigningKey::half_bytes) return std::nullopt;
  const Bytes bytes = as_bytes(*raw);
  return std::vector<std::byte>(bytes.begin(), bytes.end());
}

HandlerEvent optimistic_event(HandlerEvent::Kind kind,
                              const order::OptimisticDelivery::Event& event) {
  HandlerEvent delivery;
  delivery.kind = kind;
  delivery.name = event.name;
  delivery.payload = as_text(event.payload);
  delivery.position = EventPosition{.topic = std::string(event.topic),
                                    .order = std::string(to_text(Order::total)),
                                    .sender = std::string(event.sender),
                                    .id = to_number(event.hlc)};
  return delivery;
}

}  // namespace

bool shares_journal(const Config& config) {
  return config.journal.starts_with(etcd_prefix);
}

TotalOrder::TotalOrder(Parts parts, const Keyring& keyring)
    : parts_(std::move(parts)),
      keys_(keyring),
      publisher_({.self = parts_.config.node_name}, parts_.dispatcher, *this),
      optimistic_({.self = parts_.config.node_name}, parts_.dispatcher, *this, EventLoop::now()),
      failed_sequencer_query_(parts_.config.sequencer, parts_.dispatcher, sequencers_),
      anti_entropy_(parts_.dispatcher, parts_.seed + 2),
      rng_(parts_.seed + 1) {
  parts_.dispatcher.read(
      {DirectMessageKind::submit, DirectMessageKind::accepted, DirectMessageKind::refused,
       DirectMessageKind::fetch_request, DirectMessageKind::events,
       DirectMessageKind::heads_request, DirectMessageKind::heads, DirectMessageKind::optimistic,
       DirectMessageKind::withdrawn, DirectMessageKind::failed_request, DirectMessageKind::failed},
      [this](const order::ReplyTo& from, Bytes message) { read(from, message); });
  parts_.ordering.set_total_order_hooks(
      {.check = [this](const Stamp& stamp, std::string_view name,
                       Bytes payload) { return keys_.check(stamp, name, payload); },
       .on_missing = [this] { poll(); },
       .settle =
           [this](const Stamp& stamp) {
             return optimistic_.settle(stamp.topic, stamp.sender, order::submitted_hlc(stamp),
                                       stamp.order == Order::total);
           },
       .sequencer_of = [this](std::string_view topic) { return sequencer_of(topic, 0); }});
  if (const auto secret = key_from(parts_.config.sequencer_key)) keys_.sign_with(*secret);
  std::vector<std::vector<std::byte>> trusted;
  for (const std::string& key : parts_.config.order_public_keys) {
    if (auto raw = key_from(key)) trusted.push_back(std::move(*raw));
  }
  keys_.trust(std::vector<Bytes>(trusted.begin(), trusted.end()));
  if (parts_.config.sequencer.empty()) return;
  // A starting sequencer queries peers for the newest id of each topic, so wait for peers first.
  open_soon(isolated_start_delay);
}

TotalOrder::~TotalOrder() {
  for (const EventLoop::TimerId timer : {timer_, opening_}) parts_.engine.loop().cancel(timer);
}

// Returns another sequencer that has precedence for this agent's topics and uses a different
// journal. Both must not run: each journal has its own order, and members that receive two orders
// lose events.
std::optional<Sequencers::Competitor> TotalOrder::competitor() const {
  if (shares_journal(parts_.config)) return std::nullopt;
  return sequencers_.competitor(candidate(since_), EventLoop::now());
}

Sequencers::Candidate TotalOrder::candidate(std::uint64_t since) const {
  return {.topics = topics_of_sequencer(parts_.config.sequencer),
          .name = parts_.config.node_name,
          .since = since,
          .predecessors = predecessors_};
}

void TotalOrder::step_down(const Sequencers::Competitor& other) {
  parts_.engine.loop().cancel(std::exchange(opening_, 0));
  sequencer_.reset();
  journal_.reset();
  has_asked_ = false;
  const auto log = parts_.log.routine("sequencer");
  const std::pair<std::string, bool> to(other.name, other.alive);
  if (std::exchange(stepped_down_for_, to) == to) {
    // Already logged.
  } else if (other.alive) {
    log.warn(
        "agent: Not starting sequencer: {} is active for topics {}; failover needs an etcd journal",
        other.name, parts_.config.sequencer);
  } else {
    log.warn(
        "agent: Not starting sequencer: {} owns topics {} and has failed, but may only be "
        "partitioned; run 'starling force-leave {}' if it will not return",
        other.name, parts_.config.sequencer, other.name);
  }
  if (std::exchange(since_, 0) != 0 && claim_) claim_(0);
  open_soon(return_time);  // check again later
}

void TotalOrder::open_journal() {
  EventLoop& loop = parts_.engine.loop();
  opening_ = 0;
  if (sequencer_) {  // started alone; peers may know of a failed sequencer
    failed_sequencer_query_.send_request(EventLoop::now());
    if (--asks_left_ > 0) open_soon(return_time);
    return;
  }
  const bool begins = !shares_journal(parts_.config) && since_ == 0;
  if (begins) {
    predecessors_ = order::FileStore::writers(parts_.config.journal);
    if (const auto other = competitor(); other && !other->reported) return step_down(*other);
    if (has_peers_ && !std::exchange(has_asked_, true)) {
      failed_sequencer_query_.send_request(EventLoop::now());
      return open_soon(FailedSequencerQuery::response_timeout);
    }
    has_asked_ = false;
  }
  if (const auto other = competitor()) return step_down(*other);
  if (begins) {
    since_ = to_number(wall_clock());
    stepped_down_for_ = {};
    if (claim_) claim_(since_);
    // Another member may claim the topics at the same time. Wait, so that only one becomes active.
    if (has_peers_) return open_soon(spread_time());
  }
  journal_ = std::make_unique<order::JournalThread>(store_for(parts_.config, parts_.seed),
                                                    [this, &loop](std::function<void()> what) {
                                                      loop.post([this, what = std::move(what)] {
                                                        what();
                                                        poll();
                                                      });
                                                    });
  order::Sequencer::Delegate& delegate = *this;
  sequencer_ = std::make_unique<order::Sequencer>(
      order::Sequencer::Options{.topics = topics_of_sequencer(parts_.config.sequencer)}, *journal_,
      parts_.dispatcher, delegate, keys_, EventLoop::now());
  recover_from_younger();
}

// ---- publishing ---------------------------------------------------------------------------------

void TotalOrder::publish(const PublishRequest& request, StopRule gossip,
                         Backend::PublishDone done) {
  if (std::string size_error = parts_.ordering.too_large(request); !size_error.empty()) {
    return done({}, size_error);
  }
  if (request.optimistic && parts_.ordering.only_verified(request.topic)) {
    return done({}, "topic " + go_quote(request.topic) +
                        " is in order_verified and does not allow optimistic delivery");
  }
  const Duration timeout = std::min<Duration>(Duration(request.timeout_ns), longest_timeout);
  if (request.optimistic && timeout > order::optimistic_time_max) {
    return done({}, "the timeout of an optimistic event must be at most 1m");
  }
  const std::string payload = request.payload.value_or("");
  const std::uint64_t token = ++last_token_;
  const Hlc hlc = parts_.ordering.next_hlc(request.topic);
  const auto taken = publisher_.publish(
      EventLoop::now(),
      {.token = token,
       .topic = request.topic,
       .name = request.name,
       .payload = as_bytes(payload),
       .hlc = hlc,
       .timeout = timeout > Duration::zero() ? timeout : std::chrono::seconds(5)});
  if (!taken) return done({}, std::string(taken.error()));
  requests_.emplace(token, Request{request, gossip, hlc, std::move(done)});
  poll();  // submit to the sequencer first
  if (request.optimistic) {
    optimistic_.publish(EventLoop::now(), request.topic,
                        {.hlc = hlc, .name = request.name, .payload = as_bytes(payload)});
  }
}

void TotalOrder::on_sequenced(std::uint64_t token, const order::StampedEvent& event) {
  const auto request = requests_.extract(token);
  const auto stamp = decode_stamp(event.stamp);
  if (!request || !stamp) return;
  const Published published{.id = to_number(stamp->hlc), .order = "total", .verified = true};
  const commands::UserEvent command{.name = event.name,
                                    .payload = event.payload,
                                    .coalesce = event.coalesce,
                                    .gossip = request.mapped().gossip,
                                    .stamp = event.stamp};
  // If this broadcast fails, the sequencer gossips the event.
  parts_.engine.send(command, [published, done = request.mapped().done](const events::Done&) {
    done(published, "");
  });
}

void TotalOrder::on_failure(std::uint64_t token, order::Publisher::Failure failure,
                            std::string_view why) {
  const auto request = requests_.extract(token);
  if (!request) return;
  const Request& asked = request.mapped();
  if (asked.what.fallback && !parts_.ordering.only_verified(asked.what.topic)) {
    return parts_.ordering.publish_unordered(asked.hlc, asked.what, asked.gossip, asked.done);
  }
  if (asked.what.optimistic && failure == order::Publisher::Failure::refused) {
    optimistic_.withdraw(EventLoop::now(), asked.what.topic, asked.hlc);
  }
  std::string error(why);
  if (failure == order::Publisher::Failure::unknown) error += "; the event may still be delivered";
  asked.done({}, error);
}

std::string_view TotalOrder::sequencer_of(std::string_view topic, std::uint32_t attempt) {
  return sequencers_.find(topic, attempt, EventLoop::now());
}

void TotalOrder::open_soon(Duration time) {
  EventLoop& loop = parts_.engine.loop();
  loop.cancel(opening_);
  opening_ = loop.after(time, [this] { open_journal(); });
}

void TotalOrder::on_first_peer() {
  has_peers_ = true;
  if (sequencer_ && since_ != 0) asks_left_ = asks_alone;
  if (opening_ != 0 || asks_left_ > 0) open_soon(peers_settle_time);
}

void TotalOrder::on_member(const events::Member& member, std::size_t living) {
  const bool ourselves = member.name == parts_.config.node_name;
  const Sequencers::Change change = sequencers_.learn(member, EventLoop::now());
  living_ = living;
  if (change.added) recheck_topics_of(member.name);
  if (!ourselves && !parts_.config.sequencer.empty()) {
    if (change.added) warn_of_overlap(member.name);
    if (change.is_sequencer) check_election();
    if (change.added && sequencer_ && since_ != 0 &&
        share_topics(change.topics, topics_of_sequencer(parts_.config.sequencer))) {
      sequencer_->recover_from(member.name, EventLoop::now());
    }
    // This agent may have stepped down for that member. Give the member time to return.
    if (change.removed && since_ == 0 && !shares_journal(parts_.config) &&
        share_topics(change.topics, topics_of_sequencer(parts_.config.sequencer))) {
      open_soon(return_time);
    }
  }
  if (change.is_sequencer) poll();  // publishers may be waiting for a sequencer
}

void TotalOrder::warn_of_overlap(std::string_view name) {
  if (!sequencers_.overlaps(name, topics_of_sequencer(parts_.config.sequencer))) return;
  parts_.log.routine("sequencer")
      .warn(
          "agent: Sequencer topic lists overlap: peer={} local_topics={}; lists must be identical "
          "or disjoint, and these sequencers will not replace each other",
          name, parts_.config.sequencer);
}

// Steps down if an older sequencer competes for this agent's topics.
void TotalOrder::check_election() {
  if (since_ == 0) return;
  if (const auto other = competitor()) step_down(*other);
}

// Makes this sequencer continue after the last id of a younger competitor, which is about to step
// down. Otherwise, members that have delivered the competitor's events would drop the lower ids.
void TotalOrder::recover_from_younger() {
  if (!sequencer_ || since_ == 0) return;
  const auto younger = sequencers_.competitor(candidate(0), EventLoop::now());
  if (younger && younger->alive) sequencer_->recover_from(younger->name, EventLoop::now());
}

// ---- optimistic delivery ------------------------------------------------------------------------

bool TotalOrder::is_delivered(std::string_view topic, std::string_view sender, Hlc hlc) {
  return parts_.ordering.delivered(topic, sender, hlc);
}
void TotalOrder::on_tentative(const order::OptimisticDelivery::Event& event) {
  parts_.ordering.deliver_optimistic(optimistic_event(HandlerEvent::Kind::tentative, event));
}
void TotalOrder::on_void(const order::OptimisticDelivery::Event& event) {
  parts_.ordering.deliver_optimistic(optimistic_event(HandlerEvent::Kind::voided, event));
}

// ---- direct messages ----------------------------------------------------------------------------

void TotalOrder::read(const order::ReplyTo& from, Bytes message) {
  const Instant now = EventLoop::now();
  const auto decoded = order::decode_order_message(message);
  if (!decoded) return;
  // Requests may come from any address. A response is accepted only if it echoes this node's
  // cookie.
  const bool is_request = std::holds_alternative<order::Submission>(*decoded) ||
                          std::holds_alternative<order::FetchRequest>(*decoded) ||
                          std::holds_alternative<order::HeadsRequest>(*decoded) ||
                          std::holds_alternative<order::FailedSequencersRequest>(*decoded);
  if (const auto* const optimistic = std::get_if<order::OptimisticMessage>(&*decoded)) {
    // Drop optimistic events in `order_verified` topics: they lack the sequencer's token.
    if (!parts_.ordering.only_verified(optimistic->topic))
      optimistic_.take(now, wall_clock(), *optimistic, message);
    return poll();
  }
  if (!is_request && !from.proven) return;
  if (const auto* const heads = std::get_if<order::Heads>(&*decoded)) {
    anti_entropy_.take(now, *heads, spread_time(), living_,
                       std::bind_front(&TotalOrder::has, this));
    if (sequencer_) sequencer_->on_direct_message(now, from, message);
  } else if (const auto* const events = std::get_if<order::Events>(&*decoded)) {
    take_missing(*events);
  } else if (const auto* const heads_request = std::get_if<order::HeadsRequest>(&*decoded)) {
    send_heads(from, *heads_request, message.size());
  } else if (const auto* const asked = std::get_if<order::FailedSequencersRequest>(&*decoded)) {
    failed_sequencer_query_.respond(from, *asked, message.size(), now);
  } else if (const auto* const failed = std::get_if<order::Failed>(&*decoded)) {
    failed_sequencer_query_.take(*failed, now);
    check_election();
  } else if (!publisher_.on_direct_message(now, message)) {
    // The sender may have an outdated view of which sequencer owns the topic.
    const auto* const submission = std::get_if<order::Submission>(&*decoded);
    const bool ours =
        submission == nullptr ||
        sequencers_.may_order(topics_of_sequencer(parts_.config.sequencer), submission->topic, now);
    if (!ours || !sequencer_ || !sequencer_->on_direct_message(now, from, message))
      refuse(from, message);
  }
  poll();
}

// Rejects a submission that this agent cannot sequence. The response is never longer than the
// request.
void TotalOrder::refuse(const order::ReplyTo& from, Bytes message) {
  const auto decoded = order::decode_order_message(message);
  const auto* const submission = std::get_if<order::Submission>(&*decoded);
  if (submission == nullptr || submission->events.empty()) return;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  order::put_refused({.topic = submission->topic,
                      .submitted = submission->events.begin()->hlc,
                      .why = order::Refusal::elsewhere,
                      .sequencer = {}},
                     out);
  if (out.size() <= message.size()) parts_.dispatcher.reply(from, out.written());
}

// ---- sequencer role -----------------------------------------------------------------------------

Duration TotalOrder::spread_time() {
  return 2 * SwimOptions::of(*profile_from(parts_.config.profile)).probe_interval;
}

bool TotalOrder::has(std::string_view topic, Hlc hlc) {
  return parts_.ordering.has(topic, hlc);
}

void TotalOrder::gossip(const order::StampedEvent& event) {
  parts_.engine.send(commands::UserEvent{.name = event.name,
                                         .payload = event.payload,
                                         .coalesce = event.coalesce,
                                         .stamp = event.stamp},
                     [](const events::Done&) {});
}

void TotalOrder::on_state(order::Sequencer::State state, std::string_view why) {
  parts_.log.routine("sequencer")
      .info("agent: Sequencer state changed: topics={} state={}{}{}", parts_.config.sequencer,
            order::to_text(state), why.empty() ? "" : " reason=", why);
}

void TotalOrder::add_stats(Tags& numbers) const {
  if (sequencer_) numbers["sequencer"] = order::to_text(sequencer_->state());
}

void TotalOrder::poll() {
  const Instant now = EventLoop::now();
  publisher_.poll(now);
  run_rechecks(now);
  if (!sequencers_.empty()) compare_heads(now);
  if (sequencer_) sequencer_->poll(now, wall_clock());
  fetch_missing(now);
  optimistic_.poll(now);
  Instant due = std::min(publisher_.next_due(), optimistic_.next_due());
  if (!sequencers_.empty()) due = std::min(due, anti_entropy_.next_due());
  if (!rechecks_.empty()) due = std::min(due, rechecks_.begin()->first);
  if (sequencer_) due = std::min(due, sequencer_->next_due());
  due = std::min(due, fetches_.next_due());
  EventLoop& loop = parts_.engine.loop();
  loop.cancel(std::exchange(timer_, 0));
  if (due == Instant::max()) return;
  timer_ = loop.at(due, [this] {
    timer_ = 0;
    poll();
  });
}

}  // namespace starling::agent
