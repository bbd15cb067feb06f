// Exchange: reconciles two member tables with traffic proportional to their difference.
//
// This is anti-entropy (Demers et al. 1987) using a rateless IBLT (Yang, Gilad, Alizadeh 2024).
// Exchange is the initiator and holds all state; the responder is stateless (responder.h). The
// phases, cheapest first:
//
// - Opening: combine the 4096 buckets into 512 groups. Send one byte of each group's sum and the
//   first 16 coded symbols. If the tables are equal, the exchange ends. If few rows differ, the
//   responder immediately sends its rows and requests the initiator's.
// - Fetching: if more rows differ, the responder reports the differing groups and sends coded
//   symbols for the estimated difference. Request more until they decode (rateless.h).
// - Refining: if nearly all 512 groups differ, estimate the difference from all 4096 buckets.
// - Delivering: after decoding, send the local rows and request the peer's, in bursts.
// - Streaming: if too many rows differ or one table is nearly empty, fetch the rows of the
//   differing buckets, a few ranges at a time. Then send the local rows that the peer did not list.
// - Verifying: both sides send their roots (the sum and count of all rows). If they differ but this
//   round (one pass through the phases) made progress, start another round.
//
// Datagrams may be lost, duplicated or reordered. Requests are retried, and verifying detects a
// lost row. Rows may change during an exchange; a later exchange finds the changes that this one
// missed. A malicious or unresponsive peer costs bounded memory, messages and time. Owned by one
// shard and used on its thread. Reusable; does not allocate after construction.
#pragma once

#include <cstdint>
#include <optional>

#include "core/base/arena.h"
#include "core/base/time.h"
#include "core/digest/delivery.h"
#include "core/digest/range_stream.h"
#include "core/digest/rateless.h"
#include "core/digest/record_source.h"
#include "wire/sync.h"

namespace starling {

struct ExchangeOptions {
  // Maximum coded symbols to decode, at 40 bytes of memory each. A value above the number that the
  // DigestTable stores has no benefit.
  std::uint32_t coded_symbols_max = 4096;
  // Maximum message size, including the type byte. At least sync_buffer_bytes_min; values above
  // sync_message_bytes_max have no effect.
  std::size_t space = sync_message_bytes_max;
  // Time to wait for a response before retrying, and the maximum number of attempts.
  Duration response_timeout = std::chrono::milliseconds(300);
  std::uint32_t attempts_max = 5;
  // The exchange is aborted after this time. Each streamed page that enlarges the table restarts
  // the time.
  Duration deadline = std::chrono::seconds(60);
  // Maximum number of passes through the phases.
  std::uint32_t rounds_max = 10;
  // Rows are streamed if at least stream_rows_min of them, or stream_percent_min percent of them,
  // differ. Smaller differences are streamed too if either side has too few coded symbols. The
  // default row count is the largest difference that 4096 buckets can estimate. At the default
  // percentage, sending the coded symbols plus the differing rows costs as much as sending all
  // rows.
  std::uint32_t stream_rows_min = 15'000;
  std::uint32_t stream_percent_min = 25;
  // Maximum messages accepted from the peer within that time.
  std::uint32_t messages_max = 100'000;
};

enum class ExchangeEnd : std::uint8_t {
  running,
  converged,  // both tables are equal
  differing,  // the tables still differ: rows changed, or one side rejects some
  silent,     // the peer stopped responding
  aborted,    // the deadline or messages_max was reached
};

struct ExchangeOutcome {
  ExchangeEnd end = ExchangeEnd::running;
  std::uint64_t bytes_out = 0, bytes_in = 0;  // message bytes, including the type byte
  std::uint32_t messages_out = 0, messages_in = 0;
  std::uint32_t round_trips = 0;  // sequential waits for a response
  std::uint32_t rounds = 0;       // passes through the phases
  std::uint32_t differences = 0;  // decoded source symbols that only one side had, in all rounds
  std::uint32_t ranges = 0;       // bucket ranges streamed
  std::uint32_t retries = 0;      // retries after a timeout
  std::uint32_t rows_added = 0;   // growth of the local table while rows were streamed
  bool converged() const { return end == ExchangeEnd::converged; }
};

class Exchange {
 public:
  Exchange(Arena& arena, const ExchangeOptions& options);
  static std::size_t footprint(const ExchangeOptions& options);

  // Starts an exchange from any state and sends the opening. Responses are matched only by `id` and
  // `cookie`, because with NAT they may arrive from any address, so `id` must be random. Each round
  // increments it. `cookie` is the one that the peer issued to this node.
  void begin(Instant now, ExchangeId id, const Endpoint& peer, SyncCookie cookie,
             RecordSource& source);
  // Handles a message from the responder (header.from_responder). Messages of other exchanges are
  // ignored. `bytes` is the message size, counted in the outcome.
  void on_message(Instant now, const SyncMessage& message, std::size_t bytes, RecordSource& source);
  // Call at or after next_due().
  void on_time(Instant now, RecordSource& source);
  std::optional<Instant> next_due() const;
  // Ends the exchange as if its deadline had passed. Used when the digest is rebuilt.
  void abandon() {
    if (running()) end(ExchangeEnd::aborted);
  }

  bool running() const { return outcome_.end == ExchangeEnd::running && phase_ != Phase::idle; }
  // The id that responses in the current round must carry.
  ExchangeId id() const { return id_; }
  const Endpoint& peer() const { return peer_; }
  const ExchangeOutcome& outcome() const { return outcome_; }

 private:
  enum class Phase : std::uint8_t { idle, opening, refining, fetching, delivering, streaming };

  void open(Instant now, SyncOutbox& out);
  void send_opening(SyncOutbox& out);
  void on(Instant now, const SyncDiffering& message, SyncOutbox& out);
  void on(Instant now, const SyncCodedSymbolsPart& message, SyncOutbox& out);
  void on(Instant now, const SyncRecords& message, SyncOutbox& out);
  void on(Instant now, const SyncWant& message, SyncOutbox& out);
  void on(Instant now, const SyncFinished& message, SyncOutbox& out);
  // Ignored: only an initiator sends these messages.
  void on(Instant, const SyncDigest&, SyncOutbox&) {}
  void on(Instant, const SyncCodedSymbolsRequest&, SyncOutbox&) {}
  void on(Instant, const SyncRangeRequest&, SyncOutbox&) {}

  void on_coarse(Instant now, const SyncDiffering& message, SyncOutbox& out);
  void on_fine(Instant now, const SyncDiffering& message, SyncOutbox& out);
  void send_refining(SyncOutbox& out);
  // Chooses between fetching and streaming for an estimated `rows` differing rows.
  void choose(Instant now, double rows, SyncOutbox& out);
  bool too_many_to_decode(double rows) const;
  void fetch(Instant now, std::uint32_t requested, std::uint32_t target, const SyncOutbox& out);
  void request_coded_symbols(SyncOutbox& out);
  void request_gaps(SyncOutbox& out);
  void receive_coded_symbols(Instant now, std::uint32_t first,
                             const SyncCodedSymbols& coded_symbols, SyncOutbox& out);
  void deliver(Instant now, SyncOutbox& out);
  void send_root(Instant now, SyncOutbox& out);
  void stream(Instant now, SyncOutbox& out);
  void note_progress(Instant now, std::uint32_t rows);
  void after_stream(Instant now, SyncOutbox& out);
  void next_round(Instant now, SyncOutbox& out);
  void restart_round(Instant now, SyncOutbox& out);
  void send_pending_request(SyncOutbox& out);
  void await_response(Phase phase, Instant now);
  void end(ExchangeEnd how) { outcome_.end = how; }
  void count(const SyncOutbox& out);
  // Returns which byte of the sums this round compares. Each round uses a different byte, so that
  // sums that match by chance in one round do not hide a difference in the next.
  std::uint8_t byte_of_round() const {
    return static_cast<std::uint8_t>((outcome_.rounds - 1) % 8);
  }
  std::uint32_t coded_symbols_usable(const DigestSum& digest) const;
  void begin_decoding(const DigestSum& digest, std::uint32_t coded_symbols);
  SyncHeader header() const {
    return {.exchange = id_, .from_responder = false, .cookie = cookie_};
  }

  ExchangeOptions options_;
  Decoder decoder_;
  Delivery delivery_;
  RangeStream stream_;
  ExchangeId first_id_{};
  ExchangeId id_{};
  Endpoint peer_;
  SyncCookie cookie_{};
  Phase phase_ = Phase::idle;
  Instant due_{};
  Instant deadline_{};
  std::uint32_t messages_left_ = 0;
  std::uint32_t rows_peak_ = 0;  // largest size of the local table in this exchange
  std::uint32_t retry_count_ = 0;
  ExchangeOutcome outcome_;

  Root opened_;  // local root at the start of this round
  // Values that the peer reported in this round.
  Root peer_root_;
  std::uint32_t peer_coded_symbols_ = 0;
  // Opening: number of row requests received.
  std::uint32_t wants_ = 0;
  // Refining: bit mask of the answered parts, and the number of differing buckets in them.
  std::uint32_t parts_answered_ = 0;
  std::uint32_t fine_differing_ = 0;
  // Fetching. Three counts of coded symbols: those requested so far, those whose arrival completes
  // the current round trip (for outcome_.round_trips), and those expected to suffice for decoding.
  std::uint32_t coded_symbols_requested_ = 0;
  std::uint32_t coded_symbols_awaited_ = 0;
  std::uint32_t coded_symbols_target_ = 0;
  // Delivering: matches a response to its request.
  std::uint8_t serial_ = 0;
  // Differences found in this round and in the previous one.
  std::uint32_t found_ = 0;
  std::uint32_t found_before_ = 0;
  std::uint32_t failed_attempts_ = 0;
};

}  // namespace starling
