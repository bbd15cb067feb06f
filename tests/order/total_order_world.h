// A model of a cluster in total order with injected faults: lost, duplicated and reordered
// datagrams; sequencers that are killed, deposed or out of space; publishers that restart. The
// first two members are sequencers that share a journal, the others publish, and all subscribe to
// all topics.
//
// Two checks apply: the journal must hold one order that matches all acknowledgments, and the order
// checker verifies the deliveries of all members.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <queue>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "core/base/rng.h"
#include "order/publisher.h"
#include "order/sequencer.h"
#include "order/stamper.h"
#include "sim/memory_journal.h"
#include "sim/order_checker.h"
#include "sim/subscriber.h"

namespace starling::order {

class TotalOrderWorld {
 public:
  struct Faults {
    double loss = 0, repeats = 0;   // of datagrams, including gossip
    double kills = 0, deposed = 0;  // of sequencers, per step
    double full = 0, failed = 0;    // of appends
    double false_reports = 0;       // appends falsely reported as durable
    double restarts = 0;            // of publishers, per step
    bool forgetful = false;         // small journal and archive retention
    bool old_copy = false;          // the journal is replaced once by a stale copy
    // Safeguards of docs/decisions/order.md that can be disabled:
    bool skip_recovery = false;  // a new sequencer does not query peers' heads
    bool skip_recheck = false;   // a partitioned member does not recheck
    bool hasty = false;          // members treat a partial response as complete
  };

  TotalOrderWorld(std::uint64_t seed, const Faults& faults) : rng_(seed), faults_(faults) {
    if (faults.forgetful) journal_.set_kept(4);
    for (std::size_t i = 0; i < members; ++i) {
      members_.push_back(std::make_unique<Member>(*this, i));
      checker_.running_since(name_of(i), 0);
      start(i);
    }
  }

  void run() {
    const Faults faults = std::exchange(faults_, calm());
    // A restarted member resumes only the topics that it knows.
    for (std::size_t i = 0; i < topics.size(); ++i) publish(i, i, std::chrono::seconds(60));
    step_until([&] { return comes_to_rest(); });
    for (const auto& member : members_) member->follower.save();
    faults_ = faults;
    storm();
    if (faults.old_copy) {
      restore_old_copy();
      storm();
    }
    faults_ = calm();
    step_until([&] { return settled(); });
    // Without faults, every event is sequenced. One topic gets no further event that would reveal
    // missing ones.
    leave_one_behind();
    const std::size_t calm_from = published_.size();
    for (std::size_t i = 0; i < 10; ++i) {
      publish(i % publishers, 0, std::chrono::seconds(60));
      step_on();
    }
    step_until([&] { return comes_to_rest(); });
    if (!faults.skip_recheck) {
      for (const auto& member : members_) member->follower.recheck();
    }
    step_until([&] { return comes_to_rest(); });
    if (!restored_) check_journal(calm_from);
    check_members();
  }

  std::size_t sequenced() const { return sequenced_count_; }
  std::size_t gaps() const { return checker_.gaps(); }
  // Rules violated by the journal and by deliveries.
  const std::set<std::string>& broken() const { return broken_; }
  const std::vector<std::string>& violations() const { return violations_; }

 private:
  static constexpr std::size_t sequencers = 2, publishers = 3, members = sequencers + publishers;
  static constexpr std::array<std::string_view, 2> topics{"web", "db"};

  enum class Fate : std::uint8_t { open, sequenced, refused, unknown };
  struct Published {
    std::string topic, sender, payload;
    Instant at{}, ended{};
    Hlc submitted{};
    Fate fate = Fate::open;
    bool forgotten = false;  // by its publisher
    Hlc hlc{};               // as acknowledged to the publisher
    Hlc known_before{};      // the highest id acknowledged before it was published
  };
  struct Datagram {
    Instant due{};
    std::uint64_t number = 0;  // breaks ties
    std::size_t from = 0, to = 0;
    bool gossip = false;  // an event, not a direct message
    std::vector<std::byte> content;
    bool operator>(const Datagram& other) const {
      return std::tie(due, number) > std::tie(other.due, other.number);
    }
  };

  // One member: the sender and delegate of its state machines.
  struct Member final : DirectSender, Publisher::Delegate, Sequencer::Delegate {
    Member(TotalOrderWorld& all, std::size_t self)
        : world(&all),
          number(self),
          follower(name_of(self), all.keys_, all.checker_, all.faults_.hasty) {}

    void send(std::string_view member, Bytes message) override {
      world->send(number, static_cast<std::size_t>(member[0] - '0'), message);
    }
    void send_to_random_peer(Bytes message) override {
      world->send(number, (number + 1 + world->rng_.below(members - 1)) % members, message);
    }
    void reply(const ReplyTo& requester, Bytes message) override {
      world->send(number, number_of(requester), message);
    }
    std::string_view sequencer_of(std::string_view, std::uint32_t attempt) override {
      return attempt % 2 == 0 ? "0" : "1";
    }
    void on_sequenced(std::uint64_t token, const StampedEvent& event) override {
      world->on_sequenced(number, token, event);
    }
    void on_failure(std::uint64_t token, Publisher::Failure failure, std::string_view) override {
      world->end(token, failure == Publisher::Failure::refused ? Fate::refused : Fate::unknown);
    }
    Duration spread_time() override { return std::chrono::milliseconds(100); }
    bool has(std::string_view topic, Hlc hlc) override {
      return follower.holdback().has(topic, hlc);
    }
    void gossip(const StampedEvent& event) override { world->gossip(number, event); }
    void on_state(Sequencer::State, std::string_view) override {}

    TotalOrderWorld* world;
    std::size_t number;
    sim::Subscriber follower;
    std::optional<sim::MemoryJournal::Handle> handle;
    std::optional<Sequencer> sequencer;
    std::optional<Publisher> publisher;
    std::optional<Stamper> stamper;
  };

  static std::string name_of(std::size_t member) { return std::to_string(member); }
  // A member's network address.
  static ReplyTo member_at(std::size_t number, bool proven) {
    return {.at = {IpAddress::v4(10, 0, 0, static_cast<std::uint8_t>(number + 1)), 7946},
            .proven = proven};
  }
  static std::size_t number_of(const ReplyTo& requester) {
    return std::to_integer<std::size_t>(requester.at.address.bytes()[3]) - 1;
  }

  void require(bool holds, const char* rule) {
    if (!holds) broken_.insert(rule);
  }
  Hlc clock_of(std::size_t member) const {  // they differ by milliseconds
    return Hlc{to_us(now_) + 3'000 * member};
  }
  static std::uint64_t to_us(Instant at) {
    return static_cast<std::uint64_t>((at - Instant{}) / std::chrono::microseconds(1));
  }
  Faults calm() const {
    return {.forgetful = faults_.forgetful,
            .old_copy = faults_.old_copy,
            .skip_recovery = faults_.skip_recovery};
  }

  // ---- scenario ---------------------------------------------------------------------------------

  // Starts or restarts a member.
  void start(std::size_t number) {
    Member& at = *members_[number];
    at.follower.start(clock_of(number));
    if (number >= sequencers) {
      at.stamper.emplace(name_of(number), static_cast<std::uint16_t>(rng_.below(65'536)));
      at.publisher.emplace(Publisher::Options{.self = name_of(number)}, at, at);
      return;
    }
    at.sequencer.reset();
    at.handle.reset();
    at.handle.emplace(journal_, name_of(number));
    Sequencer::Options options{.asked = 2, .recovering = std::chrono::milliseconds(50)};
    if (faults_.old_copy) {
      // Query all peers, because a single one may have seen the highest id.
      options.asked = faults_.skip_recovery ? 0 : static_cast<std::uint32_t>(members - 1);
      options.recovering = std::chrono::seconds(10);
    }
    if (faults_.forgetful) options.archive.bytes_max = 4'000;
    at.sequencer.emplace(options, *at.handle, at, at, keys_, now_);
  }

  void storm() {
    for (int step = 0; step < 150; ++step) {
      hurt();
      if (rng_.chance(0.5))
        publish(rng_.below(publishers), rng_.below(topics.size()), std::chrono::seconds(5));
      step_on();
    }
  }

  void hurt() {
    for (std::size_t i = 0; i < sequencers; ++i) {
      if (rng_.chance(faults_.kills)) start(i);
    }
    if (rng_.chance(faults_.deposed)) journal_.depose();
    for (std::size_t i = sequencers; i < members; ++i) {
      if (!rng_.chance(faults_.restarts)) continue;
      for (Published& event : published_) {
        if (event.sender == name_of(i) && event.fate == Fate::open) event.forgotten = true;
      }
      start(i);
    }
    for (const auto& member : members_) {
      if (rng_.chance(0.2)) member->follower.save();
    }
  }

  // Partitions one member while the others continue.
  void leave_one_behind() {
    step_until([&] { return comes_to_rest(); });
    cut_off_ = members - 1;
    for (std::size_t i = 0; i < 10; ++i) {
      publish(i % (publishers - 1), rng_.below(topics.size()), std::chrono::seconds(60));
      step_on();
    }
    step_until([&] { return comes_to_rest(); });
    cut_off_.reset();
  }

  // Restarts the sequencers with a journal that lacks some acknowledged events.
  void restore_old_copy() {
    const Faults faults = std::exchange(faults_, calm());
    leave_one_behind();
    for (std::size_t i = 0; i < sequencers; ++i) {
      members_[i]->sequencer.reset();
      members_[i]->handle.reset();
    }
    restored_ = true;
    journal_.restore(rng_.below(journal_.batches().size()));
    for (std::size_t i = 0; i < sequencers; ++i) start(i);
    faults_ = faults;
  }

  void publish(std::size_t publisher, std::size_t topic, Duration timeout) {
    Member& at = *members_[sequencers + publisher];
    const std::string name(topics[topic]);
    const Hlc hlc = at.stamper->next_hlc(name, clock_of(at.number), at.follower.holdback());
    published_.push_back({.topic = name,
                          .sender = name_of(at.number),
                          .payload = std::to_string(published_.size()),
                          .at = now_,
                          .submitted = hlc,
                          .known_before = acknowledged_});
    const auto taken = at.publisher->publish(now_, {.token = published_.size() - 1,
                                                    .topic = name,
                                                    .name = "e",
                                                    .payload = as_bytes(published_.back().payload),
                                                    .hlc = hlc,
                                                    .timeout = timeout});
    require(taken.has_value(), "a publisher takes events");
  }

  template <class Condition>
  void step_until(Condition&& condition) {
    for (int step = 0; step < 2'500 && !condition(); ++step) step_on();
  }

  void step_on() {
    now_ += std::chrono::milliseconds(10);
    while (!wire_.empty() && wire_.top().due <= now_) {
      const Datagram datagram = wire_.top();
      wire_.pop();
      receive(datagram);
    }
    for (const auto& member : members_) {
      if (member->sequencer) poll_sequencer(*member);
      if (member->publisher) member->publisher->poll(now_);
      member->follower.poll(
          now_, clock_of(member->number), [&](std::uint32_t attempt, const FetchRequest& after) {
            std::array<std::byte, direct_message_bytes_max> buffer;
            Writer out(buffer);
            put_after(after, out);
            pad_to(direct_message_bytes_max, out);
            member->send(member->sequencer_of(after.topic, attempt), out.written());
          });
    }
    for (; !restored_ && history_ < journal_.dropped() + journal_.batches().size(); ++history_) {
      const auto& batch = journal_.batches()[history_ - journal_.dropped()];
      require(all_.add(batch.content), "ids increase from batch to batch");
    }
  }

  void poll_sequencer(Member& at) {
    if (!journal_.has_writer()) at.handle->try_to_open();
    // An append takes some steps.
    if (at.handle->appending() && rng_.chance(0.7)) {
      const double chance = rng_.uniform();
      if (chance < faults_.full) {
        at.handle->finish(Journal::Result::full);
      } else if (chance < faults_.full + faults_.failed) {
        at.handle->finish(Journal::Result::failed, rng_.chance(0.5));
      } else if (chance > 1 - faults_.false_reports) {
        at.handle->fake_durable();
      } else {
        at.handle->finish(Journal::Result::durable);
      }
    }
    at.sequencer->poll(now_, clock_of(at.number));
  }

  // ---- the wire ---------------------------------------------------------------------------------

  void send(std::size_t from, std::size_t to, Bytes content, bool gossip = false) {
    require(content.size() <= direct_message_bytes_max, "messages fit in a datagram");
    if (rng_.chance(faults_.loss) || from == cut_off_ || to == cut_off_) return;
    const int copies = rng_.chance(faults_.repeats) ? 2 : 1;
    for (int i = 0; i < copies; ++i) {
      wire_.push({.due = now_ + std::chrono::milliseconds(1) * rng_.below(40),
                  .number = ++datagrams_,
                  .from = from,
                  .to = to,
                  .gossip = gossip,
                  .content = {content.begin(), content.end()}});
    }
  }

  void gossip(std::size_t from, const StampedEvent& event) {
    members_[from]->follower.take(now_, clock_of(from), event);
    std::array<std::byte, direct_message_bytes_max> buffer;
    Writer out(buffer);
    put_item(event, out);
    for (std::size_t to = 0; to < members; ++to) {
      if (to != from) send(from, to, out.written(), true);
    }
  }

  void receive(const Datagram& datagram) {
    Member& at = *members_[datagram.to];
    const Hlc clock = clock_of(at.number);
    if (datagram.gossip) {
      Reader in(datagram.content);
      StampedEvent event;
      require(take_item(in, event), "events are gossiped as they are");
      return at.follower.take(now_, clock, event);
    }
    const auto read = decode_order_message(datagram.content);
    require(read.has_value(), "messages can be decoded");
    if (const auto* const events = std::get_if<Events>(&*read)) {
      at.follower.take(now_, clock, *events);
    } else if (const auto* const heads_request = std::get_if<HeadsRequest>(&*read)) {
      std::array<std::byte, direct_message_bytes_max> buffer;
      Writer out(buffer);
      put_heads(*heads_request, at.follower.holdback().heads(), out);
      send(datagram.to, datagram.from, out.written());
    } else if (!at.publisher || !at.publisher->on_direct_message(now_, datagram.content)) {
      if (!at.sequencer) return;
      at.sequencer->on_direct_message(now_, member_at(datagram.from, rng_.chance(0.8)),
                                      datagram.content);
    }
  }

  // ---- outcomes ---------------------------------------------------------------------------------

  void end(std::uint64_t token, Fate fate) {
    published_[token].fate = fate;
    published_[token].ended = now_;
  }
  void on_sequenced(std::size_t publisher, std::uint64_t token, const StampedEvent& event) {
    const auto stamp = decode_stamp(event.stamp);
    require(stamp && keys_.check(*stamp, event.name, event.payload), "tokens are valid");
    if (!stamp) return;
    end(token, Fate::sequenced);
    published_[token].hlc = stamp->hlc;
    acknowledged_ = std::max(acknowledged_, stamp->hlc);
    ++sequenced_count_;
    gossip(publisher, event);
  }
  bool settled() const {
    return std::ranges::none_of(published_, [](const Published& event) {
      return event.fate == Fate::open && !event.forgotten;
    });
  }
  // Whether no datagram is in flight and no member is waiting.
  bool comes_to_rest() const {
    return settled() && wire_.empty() && std::ranges::none_of(members_, [](const auto& member) {
             return member->follower.waits();
           });
  }

  // Checks all outcomes against the journal's sequence.
  void check_journal(std::size_t calm_from) {
    std::map<std::string_view, Hlc> last;
    std::map<std::pair<std::string_view, std::string_view>, Hlc> submitted;
    Hlc previous{};
    all_.visit(Hlc{}, Hlc{UINT64_MAX}, [&](const SequencedEvent& event) {
      require(event.hlc > previous, "ids increase");
      require(event.before == last[event.topic], "an event names the one before it");
      Hlc& before = submitted[{event.topic, event.sender}];
      require(event.submitted > before, "a sender's events keep their order and appear once");
      previous = last[event.topic] = event.hlc;
      before = event.submitted;
    });
    for (std::size_t i = 0; i < published_.size(); ++i) {
      const Published& event = published_[i];
      const SequencedEvent* const found = all_.find(event.topic, event.sender, event.submitted);
      require(event.fate != Fate::sequenced || (found != nullptr && found->hlc == event.hlc),
              "acknowledged events are in the journal");
      require(event.fate != Fate::refused || found == nullptr,
              "refused events are not in the journal");
      require(found == nullptr || as_text(found->payload) == event.payload,
              "events are not changed");
      require(found == nullptr || found->hlc > event.known_before,
              "events published later are ordered later");
      require(event.fate != Fate::open || event.forgotten, "every event ends");
      require(event.fate == Fate::sequenced || i < calm_from || faults_.forgetful,
              "without faults all events are sequenced");
    }
  }

  void check_members() {
    using Outcome = sim::OrderedCall::Outcome;
    require(comes_to_rest(), "no member waits at the end");
    require(faults_.forgetful || restored_ || checker_.gaps() == 0, "retained events are not lost");
    for (const Published& event : published_) {
      const bool known = event.fate == Fate::sequenced || event.fate == Fate::refused;
      checker_.published({.member = event.sender,
                          .topic = event.topic,
                          .payload = event.payload,
                          .begin_us = to_us(event.at),
                          .end_us = to_us(known ? event.ended : now_),
                          .outcome = event.fate == Fate::sequenced ? Outcome::acknowledged
                                     : event.fate == Fate::refused ? Outcome::refused
                                                                   : Outcome::unknown,
                          .id = to_number(event.hlc)});
    }
    violations_ = checker_.broken();
  }

  Rng rng_;
  Faults faults_;
  Instant now_{std::chrono::hours(1)};
  TokenKeys keys_;
  sim::MemoryJournal journal_;
  sim::OrderChecker checker_;
  std::vector<std::unique_ptr<Member>> members_;
  std::priority_queue<Datagram, std::vector<Datagram>, std::greater<>> wire_;
  std::uint64_t datagrams_ = 0;

  std::vector<Published> published_;
  std::size_t sequenced_count_ = 0;
  Hlc acknowledged_{};
  std::set<std::string> broken_;
  std::vector<std::string> violations_;
  Archive all_{{.bytes_max = SIZE_MAX}};  // the journal's complete history
  std::size_t history_ = 0;               // batches added to all_
  std::optional<std::size_t> cut_off_;    // the partitioned member
  bool restored_ = false;                 // the journal's history has forked
};

}  // namespace starling::order
