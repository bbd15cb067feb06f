#include "core/digest/responder.h"

#include <algorithm>
#include <bit>

#include "core/digest/coded_symbol_sender.h"
#include "core/digest/range_window.h"
#include "core/digest/record_sender.h"

namespace starling {

namespace {

// Maximum coded symbols to decode from an opening message. The decoder is on the stack.
constexpr std::size_t opening_coded_symbols_max = 32;

class Responder {
 public:
  Responder(const SyncHeader& request, SyncOutbox& out)
      : header_{.exchange = request.exchange,
                .from_responder = !request.from_responder,
                .cookie = request.cookie},
        out_(out),
        source_(out.source()),
        digest_(out.source().digest()) {}

  void operator()(const SyncDigest& message) {
    const bool whole = message.first_bucket == 0 && message.sums.size() == std::size_t{1}
                                                                               << message.fold_log2;
    if (whole && message.root == digest_.root().sum && message.count == digest_.count()) {
      return send_finished(0);
    }
    if (whole && decode_opening(message)) return;
    send_differing(message, whole);
  }

  void operator()(const SyncCodedSymbolsRequest& message) {
    send_coded_symbols(header_, message.first,
                       std::min(message.count, coded_symbols_per_request(out_.space())), out_);
  }

  void operator()(const SyncWant& message) {
    std::array<Symbol, sync_want_symbols_max> symbols;
    const std::size_t count = message.symbols.size();
    for (std::size_t i = 0; i < count; ++i) symbols[i] = Symbol{message.symbols[i]};
    std::sort(symbols.begin(), symbols.begin() + static_cast<std::ptrdiff_t>(count));
    RecordSender sender(out_, header_, 0);
    send_records_of(source_.keep_owned(std::span(symbols).first(count), header_, out_.to()),
                    source_, sender);
    sender.finish(false);
  }

  void operator()(const SyncRangeRequest& message);
  bool is_too_long(const SyncRangeRequest& message) const;

  void operator()(const SyncRecords& message) {
    if (message.of_range()) return;  // only a responder sends range pages
    take(message);
  }
  void take(const SyncRecords& message) {
    apply_records(message, header_, out_, [](NameHash) {});
  }

  void operator()(const SyncFinished& message) { send_finished(message.serial); }

  // Ignored: only a responder sends these messages.
  void operator()(const SyncDiffering&) {}
  void operator()(const SyncCodedSymbolsPart&) {}

 private:
  void send_finished(std::uint8_t serial) {
    out_.send(header_, SyncFinished{serial, digest_.root().sum, digest_.count()});
  }
  // Tries to decode the difference from the opening's coded symbols. On success, sends the complete
  // response and returns true.
  bool decode_opening(const SyncDigest& message);
  void send_differences(std::span<const Difference> differences);
  std::uint32_t unsolicited_coded_symbols(const SyncDigest& message, std::uint32_t differing,
                                          std::uint32_t groups) const;
  void send_differing(const SyncDigest& message, bool whole);

  SyncHeader header_;
  SyncOutbox& out_;
  RecordSource& source_;
  const DigestSum& digest_;
};

bool Responder::decode_opening(const SyncDigest& message) {
  const std::size_t coded_symbols =
      std::min({message.coded_symbols.size(), opening_coded_symbols_max,
                std::size_t{digest_.coded_symbols()}});
  if (coded_symbols == 0) return false;
  SmallDecoderSpace<opening_coded_symbols_max> space;
  Decoder decoder(space.space());
  digest_.copy_coded_symbols(
      0, decoder.begin(digest_.key(), static_cast<std::uint32_t>(coded_symbols)));
  for (std::uint32_t i = 0; i < coded_symbols; ++i)
    decoder.add_remote(i, coded_symbol_from_wire(message.coded_symbols[i]));
  if (decoder.peel() != Decoder::Progress::decoded || decoder.differences().empty()) return false;
  std::ranges::sort(decoder.differences(), {}, &Difference::symbol);
  send_differences(decoder.differences());
  return true;
}

// Sends the local rows and requests the peer's. A peer's row is not requested if a local row of the
// same name is sent: the peer replies with its row if that is newer.
void Responder::send_differences(std::span<const Difference> differences) {
  std::array<Symbol, opening_coded_symbols_max> ours;
  std::size_t ours_count = 0;
  for (const Difference& difference : differences) {
    if (difference.holder == Holder::ours) ours[ours_count++] = difference.symbol;
  }
  const std::span<Symbol> sent = std::span(ours).first(ours_count);
  std::array<std::byte, opening_coded_symbols_max * sync_symbol_bytes> requested;
  Writer wants(requested);
  for (const Difference& difference : differences) {
    const auto same_name = [&](Symbol symbol) {
      return name_part(symbol) == name_part(difference.symbol);
    };
    if (difference.holder == Holder::ours || std::ranges::any_of(sent, same_name)) continue;
    wants.u64(to_number(difference.symbol));
  }
  const bool want = wants.size() > 0;
  RecordSender sender(out_, header_, 0);
  send_records_of(source_.keep_owned(sent, header_, out_.to()), source_, sender);
  sender.finish(!want);
  if (want) out_.send(header_, SyncWant{.last = true, .symbols = SyncSymbols(wants.written())});
}

// Returns the number of coded symbols to send without a request. Returns 0 if the initiator sent
// only sums, or if the sums give no usable estimate of the difference.
std::uint32_t Responder::unsolicited_coded_symbols(const SyncDigest& message,
                                                   std::uint32_t differing,
                                                   std::uint32_t groups) const {
  if (message.coded_symbols.size() == 0 || is_saturated(differing, groups)) return 0;
  const std::uint32_t requested =
      coded_symbols_for(estimate_difference(differing, groups), message.count, digest_.count());
  if (requested > digest_.coded_symbols()) return 0;
  return std::min({requested, coded_symbols_per_request(out_.space()), request_coded_symbols_max});
}

void Responder::send_differing(const SyncDigest& message, bool whole) {
  std::array<std::uint8_t, bucket_count> ours;
  const std::span<std::uint8_t> sums = std::span(ours).first(message.sums.size());
  digest_.fold(message.fold_log2, message.first_bucket, message.byte, sums);
  std::array<std::byte, bucket_count / 8> bitmap{};
  const std::uint32_t differing =
      digest_.kernels().compare(std::as_bytes(sums), message.sums, bitmap);
  const auto groups = static_cast<std::uint16_t>(sums.size());
  std::array<CodedSymbol, request_coded_symbols_max> buffer;
  const std::span<CodedSymbol> coded_symbols =
      std::span(buffer).first(whole ? unsolicited_coded_symbols(message, differing, groups) : 0);
  const Root root = digest_.copy_coded_symbols(0, coded_symbols);
  const SyncDiffering answer{
      .root = root.sum,
      .count = root.count,
      .coded_symbols_held = digest_.coded_symbols(),
      .fold_log2 = message.fold_log2,
      .first_bucket = message.first_bucket,
      .buckets = groups,
      .bitmap = Bytes(bitmap).first((std::size_t{groups} + 7) / 8),
  };
  Writer out = out_.message_writer();
  encode(header_, answer, out);
  if (!out.ok()) return;  // the bitmap of this many groups does not fit in one message
  std::uint32_t sent = 0;
  for (; sent < coded_symbols.size() && out.space() >= sync_coded_symbol_bytes; ++sent) {
    put_coded_symbol(coded_symbol_to_wire(coded_symbols[sent]), out);
  }
  out_.send(out.written());
  send_coded_symbols(header_, root.sum, sent, coded_symbols.subspan(sent), out_);
}

// An initiator knows the approximate table size and requests about range_rows rows at a time. The
// factor of four allows for rows added since then. No legitimate exchange requests more.
bool Responder::is_too_long(const SyncRangeRequest& message) const {
  constexpr std::uint64_t rows_max = 4 * range_rows;
  return message.buckets > 1 &&
         std::uint64_t{digest_.count()} * message.buckets > rows_max * bucket_count;
}

// A page ends where its datagram is full, so the preceding rows are packed again to find where a
// page starts. This is cheap because a range has few pages. The shards that own rows of the range
// serve pages round-robin. The peer knows the page count once each shard has sent its first page.
void Responder::operator()(const SyncRangeRequest& message) {
  if (is_too_long(message)) return;
  const Bucket first{message.first_bucket};
  SyncRecords answer{.flags = SyncRecords::flag_range,
                     .range = {.first_bucket = message.first_bucket,
                               .buckets = message.buckets,
                               .page = message.page,
                               .last_page = message.page,
                               .sum = digest_.sum(first, message.buckets)}};
  if (answer.range.sum == message.sum) return out_.send(header_, answer);
  std::array<std::byte, sync_message_bytes_max> rest;  // scratch space for the other pages
  Writer requested = out_.message_writer();
  Writer other(MutableBytes(rest).first(out_.space()));
  encode(header_, answer, requested);
  encode(header_, answer, other);
  const std::size_t head = requested.size();
  const RecordSource::PageShare share = source_.page_share_of(first, message.buckets);
  std::uint32_t page = share.position;
  std::optional<SyncRecordWriter> records;
  records.emplace(page == message.page ? requested : other);
  auto visit = [&](const MemberRecord& record) {
    if (records->add(to_wire(record))) return true;
    page += share.of;
    other.rewind(head);
    records.emplace(page == message.page ? requested : other);
    CHECK(records->add(to_wire(record)));
    return page < range_pages_max;
  };
  source_.for_each_in_buckets(first, message.buckets, RecordVisitor(visit));
  // Report at least one page per shard that owns part of the range, so that the peer requests the
  // first page of each.
  const std::uint32_t last = std::max(page, share.of - 1);
  page = std::max(std::min(last, range_pages_max - 1), std::uint32_t{message.page});
  requested.patch_u16(sync_last_page_offset, static_cast<std::uint16_t>(page));
  out_.send(requested.written());
}

}  // namespace

void respond(const Endpoint& from, const SyncMessage& message, std::size_t space,
             RecordSource& source) {
  CHECK(space >= sync_buffer_bytes_min);
  if (message.header.from_responder) return;
  SyncOutbox out(source, from, space);
  std::visit(Responder(message.header, out), message.body);
}

void respond_part(const Endpoint& from, const SyncMessage& message, std::size_t space,
                  RecordSource& source) {
  CHECK(space >= sync_buffer_bytes_min);
  SyncOutbox out(source, from, space);
  Responder responder(message.header, out);
  if (const auto* records = std::get_if<SyncRecords>(&message.body))
    return responder.take(*records);
  if (const auto* want = std::get_if<SyncWant>(&message.body)) return responder(*want);
  if (const auto* range = std::get_if<SyncRangeRequest>(&message.body)) return responder(*range);
}

}  // namespace starling
