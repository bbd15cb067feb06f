#include "sim/workloads/broadcast_checker.h"

#include <algorithm>

#include "core/base/hash.h"

namespace starling::sim {

namespace {
// An event above this size may be appended over several polls.
constexpr std::size_t one_packet_bytes = 1'000;

std::uint64_t payload_digest(Bytes payload) {
  return to_number(hash_name(as_text(payload)));
}
}  // namespace

// Judges what one process has delivered of one sender's logs.
class BroadcastChecker::StreamJudge {
 public:
  StreamJudge(const BroadcastChecker& checker, Instant now, ProcessId process, NodeId sender,
              Verdict& verdict)
      : checker_(checker),
        now_(now),
        process_(process),
        sender_(sender),
        consumer_(checker.consumers_.at(process)),
        stream_(consumer_.streams[index_of(sender)]),
        log_(checker.logs_[index_of(sender)]),
        verdict_(verdict) {}

  void judge_deliveries() {
    for (const Delivery& delivery : stream_.deliveries) {
      const Sent& sent = at(delivery.place);
      const Skipped skipped = skip_to(delivery.place, sent.sender);
      if (delivery.gaps < skipped.certain) {
        report(verdict_.wrong, delivery.gaps == 0 ? Rule::event_lost : Rule::gap_miscounted,
               counts(skipped, delivery.gaps) + " before " + sent.name);
      }
      spend(skipped, delivery.gaps, "before " + sent.name);
      started_ = sent.sender;
      next_ = delivery.place + 1;
    }
  }

  // `known` tells by place whether a running member has delivered that event or a later one of the
  // same log.
  void judge_end(std::span<const ProcessId> running, const std::vector<bool>& known) {
    const auto current = std::ranges::find(running, sender_, &ProcessId::node);
    const Skipped skipped = skip_to(static_cast<std::uint32_t>(log_.size()),
                                    current == running.end() ? ProcessId{} : *current);
    spend(skipped, stream_.open_gaps, "at the end");
    if (tail_gaps_min_ > tail_events_) report(verdict_.wrong, Rule::gap_miscounted, last_excess_);
    if (std::ranges::find(running, process_) == running.end()) return;
    if (stream_.open_gaps < skipped.certain) {
      report(verdict_.missing, Rule::event_lost,
             counts(skipped, stream_.open_gaps) + " at the end");
    }
    std::erase_if(tails_, [&](std::uint32_t place) { return !known[place]; });
    if (tail_gaps_ >= tails_.size()) return;
    report(verdict_.missing, Rule::event_lost,
           std::to_string(tails_.size()) + " events of stopped processes from " +
               at(tails_.front()).name + " on are known to running members, but gaps count " +
               std::to_string(tail_gaps_));
  }

 private:
  struct Skipped {
    std::uint64_t certain = 0;   // a gap must count these
    std::uint64_t possible = 0;  // a gap may count these in addition
    std::uint32_t first = 0;     // place of the first certain one
  };

  const Sent& at(std::uint32_t place) const { return checker_.sent_[log_[place]]; }

  // Returns true if the event may have entered the log before the consumer joined.
  bool precedes_join(std::uint32_t place) const {
    const Sent& sent = at(place);
    if (sent.sender == process_) return false;
    if (sent.acknowledged && !sent.many_packets) return *sent.acknowledged <= consumer_.joined;
    const Instant previous = place > 0 ? at(place - 1).acknowledged.value_or(Instant{}) : Instant{};
    return std::max(sent.submitted, previous) <= consumer_.joined;
  }

  // Classifies the events before place `end`. `current` is the process whose log continues there.
  Skipped skip_to(std::uint32_t end, ProcessId current) {
    Skipped skipped;
    for (; next_ < end; ++next_) {
      const Sent& sent = at(next_);
      if (sent.rejected) continue;
      const bool in_log = sent.acknowledged || end < log_.size();
      const bool owed =
          !consumer_.has(log_[next_]) && (sent.sender == started_ || !precedes_join(next_));
      if (sent.sender != current) {
        ++tail_events_;
        if (owed) tails_.push_back(next_);
      } else if (owed && in_log) {
        if (skipped.certain++ == 0) skipped.first = next_;
      } else {
        ++skipped.possible;
      }
    }
    return skipped;
  }

  // A member may learn at any time how the log of a stopped process ended, so any gap may count
  // those events. A gap does not say whether it counts them or events from before the join.
  void spend(const Skipped& skipped, std::uint64_t gaps, const std::string& where) {
    const std::uint64_t extra = gaps - std::min(gaps, skipped.certain);
    tail_gaps_ += extra;
    if (extra <= skipped.possible) return;
    tail_gaps_min_ += extra - skipped.possible;
    last_excess_ = counts(skipped, gaps) + " " + where;
  }

  std::string counts(const Skipped& skipped, std::uint64_t gaps) const {
    return std::to_string(skipped.certain) + " events skipped" +
           (skipped.certain > 0 ? " from " + at(skipped.first).name + " on" : "") +
           ", but gaps count " + std::to_string(gaps);
  }
  void report(std::vector<Violation>& list, Rule rule, const std::string& text) const {
    list.push_back({rule, now_, process_.node,
                    "life " + std::to_string(process_.generation) + ", sender " + name_of(sender_) +
                        ": " + text});
  }

  const BroadcastChecker& checker_;
  const Instant now_;
  const ProcessId process_;
  const NodeId sender_;
  const Consumer& consumer_;
  const Stream& stream_;
  const std::vector<std::uint32_t>& log_;
  Verdict& verdict_;
  std::uint32_t next_ = 0;
  std::optional<ProcessId> started_;  // the process of the last delivered event
  std::vector<std::uint32_t> tails_;  // places of the owed events at the ends of stopped processes
  std::uint64_t tail_events_ = 0;     // all undelivered events at those ends
  // The most and the least that gaps have counted of them.
  std::uint64_t tail_gaps_ = 0, tail_gaps_min_ = 0;
  std::string last_excess_;
};

BroadcastChecker::BroadcastChecker(std::vector<bool> serf_peers, std::size_t event_slots)
    : serf_peers_(std::move(serf_peers)), event_slots_(event_slots), logs_(serf_peers_.size()) {
  for (std::size_t i = 0; i < serf_peers_.size(); ++i) {
    name_hashes_.push_back(to_number(hash_name(name_of(node_id(i)))));
  }
}

BroadcastChecker::Consumer& BroadcastChecker::consumer_of(ProcessId process) {
  Consumer& consumer = consumers_[process];
  consumer.streams.resize(logs_.size());
  return consumer;
}

void BroadcastChecker::on_founded(Instant at, ProcessId process) {
  Instant& joined = consumer_of(process).joined;
  joined = std::min(joined, at);
}

void BroadcastChecker::on_submitted(Instant at, ProcessId sender, std::uint64_t request_id,
                                    const commands::UserEvent& event) {
  if (event.auxiliary) return;
  consumer_of(sender);
  const auto index = static_cast<std::uint32_t>(sent_.size());
  const Bytes payload = event.borrowed_payload.empty() ? event.payload : event.borrowed_payload;
  std::vector<std::uint32_t>& log = logs_[index_of(sender.node)];
  sent_.push_back(
      {.name = std::string(event.name),
       .sender = sender,
       .digest = payload_digest(payload),
       .logged = event.gossip.kind == StopKind::automatic && !serf_peers_[index_of(sender.node)],
       .stamped = !event.stamp.empty(),
       .many_packets = event.stamp.size() + payload.size() > one_packet_bytes,
       .place = static_cast<std::uint32_t>(log.size()),
       .submitted = at});
  if (sent_.back().logged) log.push_back(index);
  CHECK(by_name_.emplace(event.name, index).second);
  by_request_.emplace(request_id, index);
}

void BroadcastChecker::on_done(Instant at, const events::Done& done, bool knows_serf_member) {
  const auto found = by_request_.find(done.request_id);
  if (found == by_request_.end()) return;
  Sent& sent = sent_[found->second];
  sent.rejected = done.result != CommandResult::ok;
  if (sent.rejected) return;
  sent.acknowledged = at;
  sent.for_serf = !sent.logged || (!sent.stamped && knows_serf_member && done.number == 0);
}

void BroadcastChecker::on_user(Instant at, ProcessId process, const events::User& event) {
  // A sequencer's Serf copies are auxiliary, and take slots too.
  newest_time_ = std::max(newest_time_, to_number(event.time));
  if (event.auxiliary) return;
  const auto found = by_name_.find(std::string(event.name));
  if (found == by_name_.end() || sent_[found->second].stamped == event.stamp.empty()) {
    if (event.sender == 0) return;
    return wrong_.add(Rule::unexpected_event, at, process.node, std::string(event.name));
  }
  Sent& sent = sent_[found->second];
  const auto fault = [&](Rule rule, const std::string& text) {
    wrong_.add(rule, at, process.node, sent.name + " from " + name_of(sent.sender.node) + text);
  };
  const std::size_t sender = index_of(sent.sender.node);
  if (payload_digest(event.payload) != sent.digest) fault(Rule::event_damaged, ": wrong payload");
  if (event.sender != 0 && event.sender != name_hashes_[sender]) {
    fault(Rule::event_damaged, ": wrong sender");
  }
  sent.time = to_number(event.time);
  Consumer& consumer = consumer_of(process);
  if (consumer.has(found->second)) return fault(Rule::event_twice, "");
  consumer.delivered.resize(sent_.size());
  consumer.delivered[found->second] = true;

  if (!sent.logged || serf_peers_[index_of(process.node)]) return;
  const bool by_copy = event.sender == 0 || event.repeated;
  const bool replayed = by_copy && sent.sender != process && sent.submitted <= consumer.joined;
  // A Serf peer's push/pull drops a copy's log position. If no starling peer supplies the position,
  // the copy cannot be told from an event of a Serf member.
  const bool through_serf = by_copy && std::ranges::any_of(consumers_, [&](const auto& other) {
                              return bool{serf_peers_[index_of(other.first.node)]};
                            });
  if (through_serf) consumer.through_serf.insert(found->second);
  if (replayed || through_serf) return;
  Stream& stream = consumer.streams[sender];
  if (!stream.deliveries.empty() && sent.place < stream.deliveries.back().place) {
    return fault(Rule::out_of_order,
                 " after " + sent_[logs_[sender][stream.deliveries.back().place]].name);
  }
  stream.deliveries.push_back({sent.place, std::exchange(stream.open_gaps, 0)});
}

void BroadcastChecker::on_gap(Instant at, ProcessId process, const events::Gap& gap) {
  Consumer& consumer = consumer_of(process);
  if (gap.count == 0) wrong_.add(Rule::gap_miscounted, at, process.node, "empty gap");
  if (gap.sender == 0) {
    consumer.gossip_gaps += gap.count;
    return;
  }
  const auto sender = std::ranges::find(name_hashes_, gap.sender);
  if (sender == name_hashes_.end()) {
    return wrong_.add(Rule::gap_miscounted, at, process.node, "gap of an unknown sender");
  }
  Stream& stream = consumer.streams[static_cast<std::size_t>(sender - name_hashes_.begin())];
  stream.open_gaps += gap.count;
  stream.all_gaps += gap.count;
}

bool BroadcastChecker::slot_reused(const Sent& sent) const {
  return sent.time && *sent.time + event_slots_ <= newest_time_ + 1;
}

bool BroadcastChecker::may_lack(ProcessId process, const std::string& name) const {
  const Sent& sent = sent_[by_name_.at(name)];
  const Consumer& consumer = consumers_.at(process);
  if (!sent.logged || serf_peers_[index_of(process.node)]) {
    return slot_reused(sent) || consumer.gossip_gaps > 0 || !sent.for_serf;
  }
  // Only the Serf copy can bring an event from before the join, and a burst may leave it none.
  return consumer.streams[index_of(sent.sender.node)].all_gaps > 0 ||
         sent.submitted <= consumer.joined;
}

void BroadcastChecker::judge_gossip(Instant now, ProcessId process,
                                    std::span<const ProcessId> running, Verdict& verdict) const {
  const Consumer& consumer = consumers_.at(process);
  const bool serf_peer = serf_peers_[index_of(process.node)];
  std::uint64_t missing = 0;
  std::string first;
  for (std::uint32_t i = 0; i < sent_.size(); ++i) {
    const Sent& sent = sent_[i];
    if (consumer.has(i) || !sent.for_serf || (sent.logged && !serf_peer)) continue;
    if (sent.submitted <= consumer.joined || slot_reused(sent)) continue;
    if (std::ranges::find(running, sent.sender) == running.end()) continue;
    if (missing++ == 0) first = sent.name + " from " + name_of(sent.sender.node);
  }
  if (missing <= consumer.gossip_gaps) return;
  verdict.missing.push_back({Rule::event_lost, now, process.node,
                             std::to_string(missing) + " gossiped events such as " + first +
                                 ", but gaps count " + std::to_string(consumer.gossip_gaps)});
}

BroadcastChecker::Verdict BroadcastChecker::judge(Instant now, std::span<const ProcessId> running,
                                                  bool gaps_allowed) const {
  Verdict verdict{.wrong = wrong_.kept(), .missing = {}};
  for (const Sent& sent : sent_) {
    if (sent.rejected && sent.time) {
      verdict.wrong.push_back(
          {Rule::unexpected_event, now, sent.sender.node, sent.name + " was rejected"});
    }
  }
  for (std::size_t sender = 0; sender < logs_.size(); ++sender) {
    const std::vector<std::uint32_t>& log = logs_[sender];
    std::vector<bool> known(log.size());
    for (std::size_t place = log.size(); place-- > 0;) {
      const bool continues =
          place + 1 < log.size() && sent_[log[place + 1]].sender == sent_[log[place]].sender;
      known[place] =
          (continues && known[place + 1]) || std::ranges::any_of(running, [&](ProcessId process) {
            const auto consumer = consumers_.find(process);
            return !serf_peers_[index_of(process.node)] && consumer != consumers_.end() &&
                   consumer->second.has(log[place]) &&
                   !consumer->second.through_serf.contains(log[place]);
          });
    }
    for (const auto& [process, consumer] : consumers_) {
      if (serf_peers_[index_of(process.node)]) continue;
      StreamJudge judge(*this, now, process, node_id(sender), verdict);
      judge.judge_deliveries();
      judge.judge_end(running, known);
    }
  }
  for (const auto& [process, consumer] : consumers_) {
    if (std::ranges::find(running, process) != running.end()) {
      judge_gossip(now, process, running, verdict);
    }
    std::uint64_t gaps = consumer.gossip_gaps;
    for (const Stream& stream : consumer.streams) gaps += stream.all_gaps;
    if (gaps_allowed || gaps == 0) continue;
    verdict.wrong.push_back(
        {Rule::unexpected_gap, now, process.node, std::to_string(gaps) + " events"});
  }
  return verdict;
}

}  // namespace starling::sim
