#include "agent/cluster/failed_sequencer_query.h"

#include <array>

namespace starling::agent {

namespace {

// One peer in twenty may have joined just as late, or may not receive the request.
constexpr int asked = 5;

}  // namespace

void FailedSequencerQuery::ask(Instant now) {
  listens_until_ = now + 10 * answer_time;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  order::put_failed_wanted({.topics = topics_}, out);
  order::pad_to(direct_message_bytes_max, out);  // allows a full-size response
  for (int i = 0; i < asked; ++i) notes_.send_to_anybody(out.written());
}

void FailedSequencerQuery::take(const order::Failed& failed, Instant now) {
  if (now >= listens_until_) return;
  for (const order::FailedSequencer& other : failed.sequencers) {
    sequencers_.hear_of({.name = std::string(other.name),
                         .topics = std::string(other.topics),
                         .since = to_number(other.since)},
                        now);
  }
}

void FailedSequencerQuery::answer(const order::ReplyTo& from, const order::FailedWanted& wanted,
                                  std::size_t came, Instant now) const {
  const auto failed = sequencers_.failed(topics_of_sequencer(wanted.topics), now);
  if (failed.empty()) return;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(
      MutableBytes(buffer).first(from.proven ? buffer.size() : std::min(came, buffer.size())));
  order::begin_failed(out);
  for (const Sequencers::Failed& other : failed) {
    const order::FailedSequencer item{
        .name = other.name, .topics = other.topics, .since = Hlc{other.since}};
    if (!order::put(item, out)) break;
  }
  if (out.ok()) notes_.answer(from, out.written());
}

}  // namespace starling::agent
