// LargeEvents: holds a received event while it computes, in steps, the digests that the event's
// verification needs. It also limits the work of ordered consumers per step.
//
// It holds one event at most and pauses the sender logs meanwhile, which preserves their order. A
// digest is kept as long as the event's buffer, so that a later verification hashes nothing. Owned
// by Member; control thread only.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <vector>

#include "core/api/event_reader.h"
#include "node/payload_digest.h"

namespace starling::member {

class LargeEvents {
 public:
  // `route` receives each held event when its digests are complete.
  LargeEvents(EventReader& reader, std::function<void(const Event&)> route)
      : reader_(reader), route_(std::move(route)) {}

  // Hashes up to `bytes`, and limits the reader's reassembly to the rest. The first call enables
  // hold(); the host must then leave EventReader::pause_logs() to this object.
  void step(std::size_t bytes);
  // Returns true if work remains for step().
  bool waits() const { return holds() || reader_.reassembly_waits(); }
  // Completes the held event at once, and lifts the limits of admit() until the next step().
  void flush();

  // Work on received bytes. Each source has an allowance of its own in each step.
  struct Work {
    Bytes hashed;           // admit() computes its digest, if it needs one
    std::size_t bytes = 0;  // the other cost, in hashed bytes
    bool from_logs = true;  // the sender logs pause while the work waits
  };
  // Returns false if the caller has to offer the work again after the next step(). `owner` holds
  // Work::hashed, and must be from the default allocator if that needs a digest.
  bool admit(const std::shared_ptr<const void>& owner, const Work& work);
  // Keeps the digest of `part` as long as its `owner` exists.
  void remember(const std::shared_ptr<const void>& owner, Bytes part, const PayloadDigest& digest) {
    entry_for(owner, part).digest = digest;
  }

  // Offers the reader's current User event. `parts` are the ranges of its payload that verification
  // covers. Returns false if the caller has to handle the event now.
  bool hold(const Event& event, std::vector<Bytes> parts);
  bool holds() const { return held_.has_value(); }
  // Returns the number of events that hold() has accepted.
  std::uint64_t accepted() const { return accepted_; }

  // Returns the digest of `part` if it needs one. Computes it unless it is known.
  std::optional<PayloadDigest> digest(Bytes part);
  // Returns the bytes that this object has hashed.
  std::uint64_t hashed_bytes() const { return hashed_bytes_; }

  // Like EventReader::take_buffer(), also for a held event that is being routed.
  std::vector<std::byte> take_buffer(Bytes payload);
  // The same, but keeps the digests. Returns nullptr if the caller has to copy the payload.
  std::shared_ptr<const void> share_buffer(Bytes payload);
  // Shares any buffer. Its last owner passes it to the function of release_with(), which can free
  // it in steps, unless this object has ended.
  std::shared_ptr<std::vector<std::byte>> share(std::vector<std::byte> buffer);
  using Release = std::function<void(std::vector<std::byte>)>;
  void release_with(Release release) { release_ = std::make_shared<Release>(std::move(release)); }

 private:
  struct Known {
    std::weak_ptr<const void> buffer;  // while it exists, the address of `part` is not reused
    Bytes part;
    std::optional<PayloadDigest> digest = {};
    std::optional<PayloadHasher> hasher = {};  // has `offset` bytes of the part
    std::size_t offset = 0;
  };
  Known* find(Bytes part);
  Known& entry_for(const std::shared_ptr<const void>& owner, Bytes part);
  bool advance(Known& known, std::size_t& allowance);
  std::size_t hash(std::size_t allowance);
  bool ends_buffer(Bytes payload) const;

  EventReader& reader_;
  const std::function<void(const Event&)> route_;
  bool enabled_ = false;
  std::shared_ptr<Release> release_;
  std::optional<Event> held_;
  std::shared_ptr<std::vector<std::byte>> buffer_;  // of the held event, until it has been routed
  std::vector<Bytes> parts_;                        // without a digest so far
  std::array<std::size_t, 2> allowances_{};         // by Work::from_logs
  bool logs_wait_ = false;    // for work that admit() has refused in this step
  std::vector<Known> known_;  // at most two per 64 KiB of retained events
  std::uint64_t accepted_ = 0, hashed_bytes_ = 0;
};

}  // namespace starling::member
