// RecordSource: the interface through which reconciliation accesses member rows and sends messages.
//
// Implemented by the shard and called on the thread that calls the exchange or respond(). When
// several shards share one digest, each holds the rows of its own buckets and delegates the rest to
// the other shards. An implementation that holds all rows can keep the default multi-shard
// functions. These are the only virtual calls in this layer.
#pragma once

#include <memory>
#include <optional>

#include "core/digest/digest_sum.h"
#include "core/digest/symbol.h"
#include "wire/sync.h"

namespace starling {

// A non-owning reference to a callable that takes a record. Returning false stops the iteration.
class RecordVisitor {
 public:
  template <class Callable>
  explicit RecordVisitor(Callable& callable)
      : callable_(std::addressof(callable)), call_([](void* to, const MemberRecord& record) {
          return (*static_cast<Callable*>(to))(record);
        }) {}

  bool operator()(const MemberRecord& record) const { return call_(callable_, record); }

 private:
  void* callable_;
  bool (*call_)(void* to, const MemberRecord& record);
};

class RecordSource {
 public:
  // Returns the digest of the rows of all shards.
  virtual const DigestSum& digest() const = 0;

  // Visits this shard's digested (alive or suspect) rows in these buckets, once each. The order is
  // stable while the rows do not change. Called often for a single bucket, so it must not scan the
  // whole table. The visitor must not modify rows.
  virtual void for_each_in_buckets(Bucket first, std::uint32_t buckets,
                                   const RecordVisitor& visit) const = 0;

  // Returns the row with this name in any state, including dead or left. Its views are valid until
  // the next apply().
  virtual std::optional<MemberRecord> find(NameHash hash, std::string_view name) const = 0;

  // Serves a left request (symbol.h): returns Serf's record of the member if it has left, even
  // after the memberlist layer has removed it.
  virtual std::optional<MemberRecord> find_left(NameHash, std::string_view /*name*/) const {
    return std::nullopt;
  }

  // Merges one record like a push/pull entry (protocol/memberlist section 10.6): dead becomes
  // suspect, and left becomes a dead message from the member itself. The implementation may reject
  // the record and must not retain its views. The digest must be up to date on return.
  virtual void apply(const MemberRecord& record, const Endpoint& from) = 0;

  // Sends one message, best effort. It starts with the type byte and fits the configured size
  // limit.
  virtual void send(const Endpoint& to, Bytes message) = 0;

  // --- Multi-shard support ---

  // Returns whether this shard owns the name, whether or not it has a row.
  virtual bool owns(NameHash) const { return true; }

  // Returns the symbols that this shard owns, in their original order. Asks the owners of the other
  // symbols to send their rows to `to`.
  virtual std::span<const Symbol> keep_owned(std::span<Symbol> symbols,
                                             const SyncHeader& /*header*/, const Endpoint& /*to*/) {
    return symbols;
  }

  // Asks the other shards to send to `to` their rows in these buckets whose name fingerprints are
  // not in the list (range_window.h).
  virtual void send_unseen_of_others(Bucket /*first*/, std::uint32_t /*buckets*/,
                                     std::span<const std::uint32_t> /*fingerprints*/,
                                     const SyncHeader& /*header*/, const Endpoint& /*to*/) {}

  // The shards that own rows of a range serve its pages round-robin. `of` is the number of those
  // shards, and `position` is this shard's index among them. `position` equals `of` if this shard
  // owns no part of the range.
  struct PageShare {
    std::uint32_t position = 0, of = 1;
  };
  virtual PageShare page_share_of(Bucket /*first*/, std::uint32_t /*buckets*/) const { return {}; }

 protected:
  ~RecordSource() = default;
};

}  // namespace starling
