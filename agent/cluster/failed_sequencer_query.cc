#include "agent/cluster/failed_sequencer_query.h"

#include <array>

namespace starling::agent {

namespace {

// Several peers are queried, because about one in twenty may not receive the request, or may itself
// have joined after the failure.
constexpr int failed_query_fanout = 5;

}  // namespace

void FailedSequencerQuery::send_request(Instant now) {
  listens_until_ = now + 10 * response_timeout;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  order::put_failed_request({.topics = topics_}, out);
  order::pad_to(direct_message_bytes_max, out);  // a response may not be larger than its request
  for (int i = 0; i < failed_query_fanout; ++i) sender_.send_to_random_peer(out.written());
}

void FailedSequencerQuery::take(const order::Failed& failed, Instant now) {
  if (now >= listens_until_) return;
  for (const order::FailedSequencer& other : failed.sequencers) {
    sequencers_.add_failure_report({.name = std::string(other.name),
                                    .topics = std::string(other.topics),
                                    .since = to_number(other.since)},
                                   now);
  }
}

void FailedSequencerQuery::respond(const order::ReplyTo& from,
                                   const order::FailedSequencersRequest& request,
                                   std::size_t request_bytes, Instant now) const {
  const auto failed = sequencers_.failed(topics_of_sequencer(request.topics), now);
  if (failed.empty()) return;
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(MutableBytes(buffer).first(from.proven ? buffer.size()
                                                    : std::min(request_bytes, buffer.size())));
  order::begin_failed(out);
  for (const Sequencers::Failed& other : failed) {
    const order::FailedSequencer item{
        .name = other.name, .topics = other.topics, .since = Hlc{other.since}};
    if (!order::put(item, out)) break;
  }
  if (out.ok()) sender_.reply(from, out.written());
}

}  // namespace starling::agent
