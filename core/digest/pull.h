// Pull: fetches the entries in which a peer's version of a set differs from the local one.
//
// This is range-based set reconciliation (Meyer 2023), in one direction and with a stateless
// responder. The pull compares the checksums of 16 parts of a key range, and descends into the
// parts that differ. For a small part, it lists its own entries and requests the others in pages.
// Each request is idempotent and has one datagram as its response (wire/sync.h). A Path paces the
// requests, and takes each response as an ack.
//
// A pull completes when every range has been answered. It has then seen each entry that the peer
// held throughout, however much both sets have changed meanwhile.
//
// The caller sends what next_request() returns: after begin(), after each response and at
// next_due(). Sans-I/O, single-threaded, and without allocation.
#pragma once

#include <optional>

#include "core/base/time.h"
#include "core/digest/kernels.h"
#include "core/transport/path.h"

namespace starling {

// The local version of a set.
class PulledSet {
 public:
  struct Known {
    std::uint64_t key, term;
  };
  virtual std::uint32_t size() const = 0;
  virtual RangeSums sums(const SumsRequest& request) const = 0;
  // Fills `out` with the lowest entries of `range` in key order, and returns their number.
  virtual std::size_t list(KeyRange range, std::span<Known> out) const = 0;
  // Merges the entries of a page, which are untrusted. Returns false if they are malformed.
  virtual bool merge(Bytes entries) = 0;

 protected:
  ~PulledSet() = default;
};

class Pull {
 public:
  // The responses to a full window fit in a socket buffer of the default size.
  static constexpr std::uint32_t window_max = 64;
  // A pull fails after this long without a response, or after 8 timeouts if they take longer.
  static constexpr Duration silence_max = std::chrono::seconds(3);
  // Since the set last grew, a pull may take this long, and make this many requests plus two for
  // each local entry. That bounds the cost of a peer that lies.
  static constexpr Duration time_max = std::chrono::seconds(60);
  static constexpr std::uint32_t requests_base = 4'096;

  enum class State : std::uint8_t { completed, running, silent, exhausted };
  struct Plan {
    KeyRange scope = {};
    std::uint32_t peer_entries = 0;  // in its whole set
    // The pages of one range are sequential, so a range with more of the peer's entries is split.
    std::uint32_t paged_entries_max = 512;
    Duration round_trip{};              // a first estimate
    std::uint32_t window = window_max;  // open requests, 2 to window_max
    // All ids have the top byte of this number. The other bytes should be random.
    std::uint32_t first_id = 0;
    std::optional<RangeSums> peer_sums = {};  // of all keys, if they are known
  };
  struct Request {
    std::uint32_t id = 0;
    std::variant<SumsRequest, PageRequest> body;  // valid until the next call
  };

  // Replaces a running pull.
  void begin(Instant now, const Plan& plan, const PulledSet& set);
  State state() const { return state_; }
  bool running() const { return state_ == State::running; }
  // The time of the last response, or of begin().
  Instant heard_at() const { return heard_at_; }

  // Returns a new or repeated request, if the window permits one. May end the pull.
  std::optional<Request> next_request(Instant now, const PulledSet& set);
  // Returns Instant::max() if the pull has ended.
  Instant next_due() const;
  // Each ignores a response that matches no open request.
  void on_response(Instant now, std::uint32_t id, const SumsResponse& response, PulledSet& set);
  void on_response(Instant now, std::uint32_t id, const PageResponse& response, PulledSet& set);

 private:
  // The parts of a compared range that remain to be requested, as bit masks.
  struct Branch {
    std::uint64_t prefix;
    std::uint16_t differing, large;
    std::uint8_t depth;
  };
  struct Open {
    KeyRange range;
    std::optional<std::uint8_t> depth = {};  // set for a SumsRequest
    std::uint8_t attempts = 0;
    std::uint32_t id = 0;  // even; a repetition has the next number
    Instant first_sent{}, last_sent{};
    Instant due = Instant::max();  // unless it is in flight
  };

  std::span<Open> open() { return std::span(open_).first(opened_); }
  bool is_large(std::uint32_t ours, std::uint32_t theirs) const;
  Duration timeout() const;
  Instant send_time() const;
  void descend(const SumsRequest& asked, const RangeSums& theirs, const PulledSet& set);
  void open_next_part();
  Request send(Instant now, Open& request, const PulledSet& set);
  Open* find(std::uint32_t id);
  void acknowledge(Instant now, std::uint32_t id, Open& request);
  void close(Open& request);
  void renew_budget(Instant now, std::uint32_t entries);

  const DigestKernels& kernels_ = fastest_digest_kernels();
  Plan plan_;
  State state_ = State::completed;
  std::uint32_t last_id_ = 0, in_flight_ = 0;
  std::uint32_t entries_max_ = 0, requests_left_ = 0;
  Instant heard_at_{}, deadline_{};
  Path path_;
  std::size_t opened_ = 0, branched_ = 0;
  std::array<Open, window_max> open_;
  std::array<Branch, 3 * window_max> branches_{};  // a stack; beyond it, ranges are paged
  std::array<std::byte, PageRequest::known_max * PageRequest::known_bytes> known_{};
};

}  // namespace starling
