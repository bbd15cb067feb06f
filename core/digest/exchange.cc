#include "core/digest/exchange.h"

#include <algorithm>
#include <bit>

#include "core/digest/coded_symbol_sender.h"
#include "core/digest/responder.h"

namespace starling {

namespace {

// The opening message has 512 bucket groups and 16 coded symbols, about 750 bytes in all. Those
// coded symbols can decode a difference of about nine source symbols.
constexpr std::uint32_t coarse_log2 = 9;
constexpr std::uint32_t coarse_groups = 1U << coarse_log2;
constexpr std::uint32_t opening_coded_symbols = 16;
// Refining sends all buckets, in parts that fit the minimum buffer size.
constexpr std::uint32_t fine_parts = 8;
constexpr std::uint32_t fine_part_groups = bucket_count / fine_parts;
constexpr std::uint32_t all_parts = (1U << fine_parts) - 1;
// Maximum coded-symbol requests in flight. Each response is about eight datagrams.
constexpr std::uint32_t coded_symbol_requests_max = 4;
// Maximum runs of missing coded symbols to request again after one timeout.
constexpr std::uint32_t gaps_max = 16;
// Maximum row requests from the responder to serve per round. A correct responder sends one.
constexpr std::uint32_t wants_max = 4;
// A round that finds at least as many differences as the previous one counts as a failed attempt,
// because most likely one side rejects those rows. A round with at most this many differences is
// exempt, because packet loss may be the cause.
constexpr std::uint32_t found_small = 64;
// One failed attempt is tolerated: rows may have been in flight when the roots were compared.
constexpr std::uint32_t exchange_failures_max = 2;
// Base value of found_ after streaming. It exceeds any number of decoded symbols.
constexpr std::uint32_t found_streaming = UINT32_MAX / 2;

}  // namespace

Exchange::Exchange(Arena& arena, const ExchangeOptions& options)
    : options_(options),
      decoder_(DecoderSpace::make(arena, options.coded_symbols_max)),
      stream_(arena) {
  CHECK(options.space >= sync_buffer_bytes_min);
}

std::size_t Exchange::footprint(const ExchangeOptions& options) {
  Footprint sum;
  sum.add(DecoderSpace::footprint(options.coded_symbols_max));
  sum.add(RangeStream::footprint());
  return sum.total();
}

void Exchange::begin(Instant now, ExchangeId id, const Endpoint& peer, SyncCookie cookie,
                     RecordSource& source) {
  first_id_ = id;
  peer_ = peer;
  cookie_ = cookie;
  outcome_ = {};
  serial_ = 0;
  deadline_ = now + options_.deadline;
  messages_left_ = options_.messages_max;
  rows_peak_ = source.digest().root().count;
  found_ = found_before_ = UINT32_MAX;
  failed_attempts_ = 0;
  SyncOutbox out(source, peer_, options_.space);
  open(now, out);
  count(out);
}

void Exchange::on_message(Instant now, const SyncMessage& message, std::size_t bytes,
                          RecordSource& source) {
  if (!running() || message.header.exchange != id_) return;
  if (!message.header.from_responder || message.header.cookie != cookie_) return;
  ++outcome_.messages_in;
  outcome_.bytes_in += bytes;
  if (messages_left_-- == 0) return end(ExchangeEnd::aborted);
  SyncOutbox out(source, peer_, options_.space);
  std::visit([&](const auto& body) { on(now, body, out); }, message.body);
  count(out);
}

void Exchange::on_time(Instant now, RecordSource& source) {
  if (!running()) return;
  if (now >= deadline_) return end(ExchangeEnd::aborted);
  SyncOutbox out(source, peer_, options_.space);
  if (phase_ == Phase::streaming) {
    if (!stream_.on_time(now, header(), out)) end(ExchangeEnd::silent);
  } else if (now >= due_) {
    if (++retry_count_ >= options_.attempts_max) return end(ExchangeEnd::silent);
    due_ = now + options_.response_timeout;
    ++outcome_.retries;
    send_pending_request(out);
  }
  count(out);
}

std::optional<Instant> Exchange::next_due() const {
  if (!running()) return std::nullopt;
  const Instant due = phase_ == Phase::streaming ? stream_.next_due().value_or(deadline_) : due_;
  return std::min(due, deadline_);
}

void Exchange::count(const SyncOutbox& out) {
  outcome_.messages_out += out.traffic().messages;
  outcome_.bytes_out += out.traffic().bytes;
}

void Exchange::await_response(Phase phase, Instant now) {
  phase_ = phase;
  due_ = now + options_.response_timeout;
  retry_count_ = 0;
  ++outcome_.round_trips;
}

void Exchange::send_pending_request(SyncOutbox& out) {
  switch (phase_) {
    case Phase::opening:
      return send_opening(out);
    case Phase::refining:
      return send_refining(out);
    case Phase::fetching:
      return request_gaps(out);
    case Phase::delivering: {
      const Root root = out.source().digest().root();
      return out.send(header(), SyncFinished{serial_, root.sum, root.count});
    }
    case Phase::idle:
    case Phase::streaming:
      return;
  }
}

// --- Opening ---

void Exchange::open(Instant now, SyncOutbox& out) {
  // Each round has its own id, so late messages from the previous round are ignored.
  id_ = ExchangeId{to_number(first_id_) + outcome_.rounds};
  ++outcome_.rounds;
  delivery_.begin({});
  found_before_ = found_;
  found_ = 0;
  wants_ = 0;
  stream_.clear();
  await_response(Phase::opening, now);
  send_opening(out);
}

std::uint32_t Exchange::coded_symbols_usable(const DigestSum& digest) const {
  return std::min(digest.coded_symbols(), options_.coded_symbols_max);
}

void Exchange::begin_decoding(const DigestSum& digest, std::uint32_t coded_symbols) {
  digest.copy_coded_symbols(0, decoder_.begin(digest.key(), coded_symbols));
}

void Exchange::send_opening(SyncOutbox& out) {
  const DigestSum& digest = out.source().digest();
  std::array<CodedSymbol, opening_coded_symbols> buffer;
  const std::span<CodedSymbol> coded_symbols =
      std::span(buffer).first(std::min(opening_coded_symbols, coded_symbols_usable(digest)));
  opened_ = digest.copy_coded_symbols(0, coded_symbols);
  std::array<std::uint8_t, coarse_groups> sums;
  digest.fold(coarse_log2, 0, byte_of_round(), sums);
  Writer message = out.message_writer();
  encode(header(),
         SyncDigest{.root = opened_.sum,
                    .count = opened_.count,
                    .byte = byte_of_round(),
                    .fold_log2 = coarse_log2,
                    .sums = std::as_bytes(std::span(sums))},
         message);
  for (const CodedSymbol& coded : coded_symbols)
    put_coded_symbol(coded_symbol_to_wire(coded), message);
  CHECK(message.ok());
  out.send(message.written());
}

void Exchange::on(Instant now, const SyncDiffering& message, SyncOutbox& out) {
  if (phase_ == Phase::opening && message.fold_log2 == coarse_log2 &&
      message.buckets == coarse_groups) {
    on_coarse(now, message, out);
  } else if (phase_ == Phase::refining && message.fold_log2 == bucket_bits &&
             message.buckets == fine_part_groups) {
    on_fine(now, message, out);
  }
}

void Exchange::on_coarse(Instant now, const SyncDiffering& message, SyncOutbox& out) {
  const DigestSum& digest = out.source().digest();
  peer_root_ = {message.root, message.count};
  peer_coded_symbols_ = message.coded_symbols_held;
  std::uint32_t differing = 0;
  for (std::uint32_t group = 0; group < coarse_groups; ++group) {
    if (!message.differs(group)) continue;
    stream_.select(coarse_log2, group);
    ++differing;
  }
  const double rows = estimate_difference(differing, coarse_groups);
  const bool saturated = is_saturated(differing, coarse_groups);
  if (too_many_to_decode(rows)) return stream(now, out);
  if (saturated) {
    parts_answered_ = fine_differing_ = 0;
    stream_.clear();
    await_response(Phase::refining, now);
    return send_refining(out);
  }
  // The responder attaches coded symbols without a request. They are useless if this node has
  // dropped its own.
  const bool coded_symbols_follow =
      message.coded_symbols.size() > 0 && coded_symbols_usable(digest) > 0;
  if (!coded_symbols_follow) return choose(now, rows, out);
  // The responder makes the same estimate, so this many coded symbols are in flight.
  const std::uint32_t target = coded_symbols_for(rows, opened_.count, message.count);
  fetch(now, std::min(target, coded_symbols_per_request(out.space())), target, out);
  begin_decoding(digest, std::min(peer_coded_symbols_, coded_symbols_usable(digest)));
  receive_coded_symbols(now, 0, message.coded_symbols, out);
}

void Exchange::on(Instant now, const SyncRecords& message, SyncOutbox& out) {
  if (message.of_range()) {
    if (phase_ != Phase::streaming) return;
    stream_.on_page(now, message, header(), out);
    note_progress(now, out.source().digest().root().count);
    if (stream_.done()) after_stream(now, out);
    return;
  }
  apply_records(message, header(), out, [&](NameHash) {
    if (phase_ == Phase::opening) ++found_;
  });
  if (message.last() && phase_ == Phase::opening) deliver(now, out);
}

void Exchange::on(Instant now, const SyncWant& message, SyncOutbox& out) {
  if (phase_ != Phase::opening || ++wants_ > wants_max) return;
  std::array<Symbol, sync_want_symbols_max> symbols;
  const std::size_t count = message.symbols.size();
  for (std::size_t i = 0; i < count; ++i) symbols[i] = Symbol{message.symbols[i]};
  std::sort(symbols.begin(), symbols.begin() + static_cast<std::ptrdiff_t>(count));
  RecordSender sender(out, header(), 0);
  RecordSource& source = out.source();
  send_records_of(source.keep_owned(std::span(symbols).first(count), header(), out.to()), source,
                  sender);
  sender.finish(false);
  found_ += static_cast<std::uint32_t>(count);
  if (message.last) deliver(now, out);
}

// --- Refining ---

void Exchange::send_refining(SyncOutbox& out) {
  const DigestSum& digest = out.source().digest();
  for (std::uint32_t part = 0; part < fine_parts; ++part) {
    if ((parts_answered_ >> part & 1) != 0) continue;
    std::array<std::uint8_t, fine_part_groups> sums;
    digest.fold(bucket_bits, part * fine_part_groups, byte_of_round(), sums);
    out.send(header(),
             SyncDigest{.root = digest.root().sum,
                        .count = digest.root().count,
                        .byte = byte_of_round(),
                        .fold_log2 = bucket_bits,
                        .first_bucket = static_cast<std::uint16_t>(part * fine_part_groups),
                        .sums = std::as_bytes(std::span(sums))});
  }
}

void Exchange::on_fine(Instant now, const SyncDiffering& message, SyncOutbox& out) {
  const std::uint32_t part = message.first_bucket / fine_part_groups;
  if (message.first_bucket % fine_part_groups != 0 || (parts_answered_ >> part & 1) != 0) return;
  parts_answered_ |= 1U << part;
  retry_count_ = 0;
  peer_root_ = {message.root, message.count};
  peer_coded_symbols_ = message.coded_symbols_held;
  for (std::uint32_t group = 0; group < message.buckets; ++group) {
    if (!message.differs(group)) continue;
    stream_.select(bucket_bits, message.first_bucket + group);
    ++fine_differing_;
  }
  if (parts_answered_ != all_parts) return;
  if (is_saturated(fine_differing_, bucket_count)) return stream(now, out);
  choose(now, estimate_difference(fine_differing_, bucket_count), out);
}

// --- Fetching coded symbols ---

bool Exchange::too_many_to_decode(double rows) const {
  const std::uint32_t larger = std::max(opened_.count, peer_root_.count);
  const std::uint32_t lacking = larger - std::min(opened_.count, peer_root_.count);
  const double differing = std::max(rows, static_cast<double>(lacking));
  return differing >= options_.stream_rows_min ||
         differing * 100 >= static_cast<double>(larger) * options_.stream_percent_min ||
         coded_symbols_for(rows, opened_.count, peer_root_.count) >
             std::min(peer_coded_symbols_, options_.coded_symbols_max);
}

void Exchange::choose(Instant now, double rows, SyncOutbox& out) {
  const DigestSum& digest = out.source().digest();
  const std::uint32_t usable = std::min(peer_coded_symbols_, coded_symbols_usable(digest));
  const std::uint32_t target = coded_symbols_for(rows, opened_.count, peer_root_.count);
  if (too_many_to_decode(rows) || target > usable) return stream(now, out);
  fetch(now, 0, target, out);
  begin_decoding(digest, usable);
  request_coded_symbols(out);
}

void Exchange::fetch(Instant now, std::uint32_t requested, std::uint32_t target,
                     const SyncOutbox& out) {
  coded_symbols_requested_ = requested;
  coded_symbols_target_ = target;
  coded_symbols_awaited_ = requested > 0
                               ? requested
                               : coded_symbol_requests_max * coded_symbols_per_request(out.space());
  await_response(Phase::fetching, now);
}

void Exchange::request_coded_symbols(SyncOutbox& out) {
  // A peer may send more than was requested.
  coded_symbols_requested_ = std::max(coded_symbols_requested_, decoder_.first_missing());
  const std::uint32_t request = coded_symbols_per_request(out.space());
  const std::uint32_t target = std::min(coded_symbols_target_, decoder_.coded_symbols_max());
  while (coded_symbols_requested_ < target && coded_symbols_requested_ - decoder_.first_missing() <
                                                  coded_symbol_requests_max * request) {
    const std::uint32_t batch = std::min(request, target - coded_symbols_requested_);
    out.send(header(), SyncCodedSymbolsRequest{.first = coded_symbols_requested_, .count = batch});
    coded_symbols_requested_ += batch;
  }
}

void Exchange::request_gaps(SyncOutbox& out) {
  const std::uint32_t end = std::min(coded_symbols_requested_, decoder_.coded_symbols_max());
  std::uint32_t gaps = 0;
  for (std::uint32_t i = decoder_.first_missing(); i < end && gaps < gaps_max; ++gaps) {
    const std::uint32_t first = i;
    while (i < end && i - first < coded_symbols_per_request(out.space()) && !decoder_.has(i)) ++i;
    out.send(header(), SyncCodedSymbolsRequest{.first = first, .count = i - first});
    while (i < end && decoder_.has(i)) ++i;
  }
}

void Exchange::on(Instant now, const SyncCodedSymbolsPart& message, SyncOutbox& out) {
  if (phase_ != Phase::fetching) return;
  // The peer's table changed, so its new coded symbols do not match those already received.
  if (message.root != peer_root_.sum) return restart_round(now, out);
  receive_coded_symbols(now, message.first, message.coded_symbols, out);
}

void Exchange::receive_coded_symbols(Instant now, std::uint32_t first,
                                     const SyncCodedSymbols& coded_symbols, SyncOutbox& out) {
  if (first >= decoder_.coded_symbols_max()) return;
  const std::size_t count =
      std::min<std::size_t>(coded_symbols.size(), decoder_.coded_symbols_max() - first);
  const std::uint32_t had = decoder_.coded_symbols();
  for (std::uint32_t i = 0; i < count; ++i)
    decoder_.add_remote(first + i, coded_symbol_from_wire(coded_symbols[i]));
  if (decoder_.coded_symbols() == had) return;  // duplicate
  due_ = now + options_.response_timeout;
  retry_count_ = 0;
  switch (decoder_.peel()) {
    case Decoder::Progress::decoded: {
      found_ = static_cast<std::uint32_t>(decoder_.differences().size());
      outcome_.differences += found_;
      delivery_.begin(decoder_.differences());
      return deliver(now, out);
    }
    case Decoder::Progress::failed:
      return decoder_.coded_symbols() == decoder_.coded_symbols_max() ? stream(now, out)
                                                                      : restart_round(now, out);
    case Decoder::Progress::more:
      break;
  }
  if (decoder_.first_missing() >= coded_symbols_target_) {
    // Grow by a few percent at a time: too many coded symbols cost bytes, too few cost round trips.
    coded_symbols_target_ += std::max(64U, coded_symbols_target_ / 32);
  }
  if (decoder_.first_missing() >= coded_symbols_awaited_) {
    coded_symbols_awaited_ = std::max(coded_symbols_requested_, decoder_.first_missing() + 1);
    ++outcome_.round_trips;
  }
  request_coded_symbols(out);
}

// --- Delivering and verifying ---

void Exchange::deliver(Instant now, SyncOutbox& out) {
  if (!delivery_.done()) delivery_.send_burst(header(), out);
  send_root(now, out);
}

void Exchange::send_root(Instant now, SyncOutbox& out) {
  ++serial_;
  if (serial_ == 0) ++serial_;  // serial 0 is reserved for the response to a digest
  await_response(Phase::delivering, now);
  send_pending_request(out);
}

void Exchange::on(Instant now, const SyncFinished& message, SyncOutbox& out) {
  const Root peer{message.root, message.count};
  if (phase_ == Phase::opening && message.serial == 0) {
    // Compare with the root sent in the opening, even if a row has changed since.
    if (peer == opened_) end(ExchangeEnd::converged);
    return;
  }
  if (phase_ != Phase::delivering || message.serial != serial_) return;
  if (!delivery_.done()) return deliver(now, out);
  if (peer == out.source().digest().root()) return end(ExchangeEnd::converged);
  next_round(now, out);
}

void Exchange::next_round(Instant now, SyncOutbox& out) {
  if (found_ >= found_before_ && found_ > found_small) {
    failed_attempts_ += found_ < found_streaming ? 1 : exchange_failures_max;
  }
  if (outcome_.rounds >= options_.rounds_max || failed_attempts_ >= exchange_failures_max) {
    return end(ExchangeEnd::differing);
  }
  open(now, out);
}

// This round produced no result, so it does not count toward the progress check.
void Exchange::restart_round(Instant now, SyncOutbox& out) {
  if (outcome_.rounds >= options_.rounds_max) return end(ExchangeEnd::differing);
  found_ = found_before_;
  open(now, out);
}

// --- Streaming ---

void Exchange::stream(Instant now, SyncOutbox& out) {
  // A placeholder until after_stream() sets the final value. It exceeds any number of decoded
  // symbols and is below the initial value of found_.
  found_ = UINT32_MAX - 1;
  phase_ = Phase::streaming;
  const RangeStream::RetryPolicy policy{.response_timeout = options_.response_timeout,
                                        .attempts_max = options_.attempts_max};
  stream_.begin(now, policy, std::max(opened_.count, peer_root_.count), header(), out);
  if (stream_.done()) after_stream(now, out);
}

// Only a new peak counts, so the table's capacity bounds how often a peer can extend the exchange.
void Exchange::note_progress(Instant now, std::uint32_t rows) {
  if (rows <= rows_peak_) return;
  outcome_.rows_added += rows - rows_peak_;
  rows_peak_ = rows;
  deadline_ = now + options_.deadline;
  messages_left_ = options_.messages_max;
}

void Exchange::after_stream(Instant now, SyncOutbox& out) {
  outcome_.round_trips += stream_.waves();
  outcome_.ranges += stream_.ranges();
  // found_ grows with log2 of the number of ranges. A second streaming round therefore counts as
  // progress only if it needs about half as many ranges as the first.
  found_ = found_streaming + static_cast<std::uint32_t>(std::bit_width(stream_.ranges()));
  outcome_.retries += stream_.retries();
  delivery_.begin({});
  send_root(now, out);
}

}  // namespace starling
