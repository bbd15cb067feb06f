// RingBoard: the address table and the mbuf pool that all transports of a RingNetwork share.
//
// Inboxes are reference-counted, so a sender can still enqueue to a transport that is closing. The
// board is thread-safe. Its mutex is taken only when a transport opens, closes, or looks up a
// destination that it has not cached.
#pragma once

#include <rte_mempool.h>
#include <rte_ring.h>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "io/transport.h"

namespace starling::io {

// The receive ring of one transport. Any thread may enqueue; only the receiver's thread dequeues.
class RingInbox {
 public:
  // Takes ownership of `ring`. The destructor frees the ring and the mbufs left in it.
  explicit RingInbox(rte_ring* ring) : ring_(ring) {}
  ~RingInbox();
  RingInbox(const RingInbox&) = delete;
  RingInbox& operator=(const RingInbox&) = delete;

  // Returns the ring, whose entries are rte_mbuf pointers.
  rte_ring* ring() { return ring_; }
  // Sets the sleep flag. The receiver calls it before it sleeps, and must then check the ring once
  // more. Pairs with the fence in notify_receiver(): either the receiver sees the packet or the
  // sender sees the flag.
  void prepare_sleep() { asleep_.store(true, std::memory_order_seq_cst); }
  // Called by the receiver after it wakes.
  void finish_sleep() { asleep_.store(false, std::memory_order_relaxed); }
  // Wakes the receiver if it is asleep. Called by the sender after each enqueue.
  void notify_receiver();
  // Sets the transport to wake, which is not owned. nullptr closes the inbox. Thread-safe.
  void set_receiver(Transport* sleeper);
  // Returns true if the receiver has closed. Senders must then look up the address again.
  bool closed() const { return closed_.load(std::memory_order_relaxed); }

 private:
  rte_ring* ring_;
  std::atomic<bool> asleep_ = false;
  std::atomic<bool> closed_ = false;
  std::mutex mutex_;  // guards sleeper_
  Transport* sleeper_ = nullptr;
};

class RingBoard {
 public:
  // Takes ownership of `pool`. At most `transports_max` inboxes can be registered, and each holds
  // at least `waiting_max` datagrams.
  RingBoard(rte_mempool* pool, std::uint32_t transports_max, std::size_t waiting_max)
      : pool_(pool), transports_max_(transports_max), waiting_max_(waiting_max) {}
  ~RingBoard();
  RingBoard(const RingBoard&) = delete;
  RingBoard& operator=(const RingBoard&) = delete;

  // Returns the shared mbuf pool, valid as long as the board.
  rte_mempool* pool() { return pool_; }
  // Creates and registers the inbox for `bound`. Returns nullptr if `transports_max` is reached or
  // the ring cannot be allocated.
  std::shared_ptr<RingInbox> enter(const Endpoint& bound);
  // Unregisters the inbox for `bound`, if any.
  void leave(const Endpoint& bound);
  // Returns the inbox for `to`, or nullptr if there is none.
  std::shared_ptr<RingInbox> find(const Endpoint& to);

 private:
  rte_mempool* pool_;
  std::uint32_t transports_max_;
  std::size_t waiting_max_;
  std::mutex mutex_;
  std::map<Endpoint, std::shared_ptr<RingInbox>> inboxes_;
};

}  // namespace starling::io
