// Asks peers which sequencers have failed.
//
// A failed sequencer keeps its topics, because it may only be partitioned. A member that joins
// after the failure never learns of that sequencer, because gossip does not introduce failed
// members. To avoid taking over such topics, a sequencer with a local journal queries some peers
// before it starts. Owned by TotalOrder; control thread only.
#pragma once

#include <string>

#include "agent/cluster/sequencer_election.h"
#include "order/direct_sender.h"
#include "order/messages.h"

namespace starling::agent {

class FailedSequencerQuery {
 public:
  // Both references must outlive this object. `topics` is the value of this agent's `sequencer`
  // tag.
  FailedSequencerQuery(std::string topics, order::DirectSender& sender, Sequencers& sequencers)
      : topics_(std::move(topics)), sender_(sender), sequencers_(sequencers) {}

  // How long to wait for responses.
  static constexpr Duration response_timeout = std::chrono::milliseconds(500);
  // Queries some random peers. Pass their responses to take(), which accepts them only for ten
  // times `response_timeout` after the request.
  void send_request(Instant now);
  void take(const order::Failed& failed, Instant now);

  // Responds to a peer's request of `request_bytes` bytes.
  void respond(const order::ReplyTo& from, const order::FailedSequencersRequest& request,
               std::size_t request_bytes, Instant now) const;

 private:
  const std::string topics_;
  order::DirectSender& sender_;
  Sequencers& sequencers_;
  Instant listens_until_{};
};

}  // namespace starling::agent
