// LargeSends: copies and hashes the large events that a node signs, and keeps each copy until its
// request completes. A polled node prepares one borrowed payload at a time, in steps.
//
// Guarded by the node's lock.
#pragma once

#include <map>

#include "lib/c/pending_events.h"
#include "node/payload_digest.h"

namespace starling::capi {

class Node;

class LargeSends {
 public:
  // The copy of a payload, after space for the signature's header.
  struct Prepared {
    MutableBytes bytes;
    Bytes payload;
    PayloadDigest digest;
    // Fills in the header, and returns the signed payload.
    Bytes with_header(std::string_view header) const;
  };
  struct Send {
    starling_request id = 0;
    Bytes payload;
    bool borrowed = false;  // the payload stays valid until the completion
    // Signs and submits the event, and returns a code. May be repeated after STARLING_EBUSY.
    std::function<int(const Prepared&)> submit;
    Pairs failure_pairs = {};  // for the completion, if the event fails after start()
  };

  explicit LargeSends(Node& node) : node_(node) {}

  // Returns a code. Requires !busy().
  int start(Send send);
  // Returns true while an event is being prepared. Later events must not overtake it.
  bool busy() const { return current_.has_value(); }
  // Calls `callback` as soon as busy() is false, possibly at once.
  void when_idle(std::function<void()> callback);
  // Frees the copies of a request that has its result.
  void release(starling_request id);

 private:
  struct Copy {
    std::shared_ptr<std::vector<std::byte>> bytes;
    bool in_steps = false;
  };
  struct Job {
    Send send;  // its payload is the part that remains to be copied
    Copy copy;
    PayloadHasher hasher;
    PayloadDigest digest;
  };
  int advance(Job& job, std::size_t bytes_max);
  int submit(const Send& send, const Prepared& prepared);
  void step();
  void discard(const Copy& copy);

  Node& node_;
  std::optional<Job> current_;
  std::vector<std::function<void()>> awaiting_idle_;  // one per open request at most
  std::multimap<starling_request, Copy> lent_;
  std::size_t lent_bytes_ = 0;
};

}  // namespace starling::capi
