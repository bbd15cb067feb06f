#include "wire/log_messages.h"

namespace starling {

namespace {

constexpr std::uint8_t data_flag_serf_copies = 1, data_flag_wants_ack = 2, data_flag_repair = 4;

void put_u48(std::uint64_t value, Writer& out) {
  out.u16(static_cast<std::uint16_t>(value >> 32));
  out.u32(static_cast<std::uint32_t>(value));
}
std::uint64_t read_u48(Reader& in) {
  const std::uint64_t high = in.u16();
  return high << 32 | in.u32();
}
void put_log_id(const LogId& log, Writer& out) {
  out.u64(log.sender);
  out.u32(log.run);
}
LogId read_log_id(Reader& in) {
  return {.sender = in.u64(), .run = in.u32()};
}
void put_log_position(const LogPosition& position, Writer& out) {
  put_u48(position.packet, out);
  put_u48(position.event, out);
}
LogPosition read_log_position(Reader& in) {
  return {.packet = read_u48(in), .event = read_u48(in)};
}

LogData read_log_data(Reader& in) {
  LogData data{.log = read_log_id(in),
               .epoch = in.u64(),
               .position = read_log_position(in),
               .starts = in.u16(),
               .first_start = in.u16(),
               .age_ms = in.u32()};
  const std::uint8_t flags = in.u8();
  data.serf_copies = (flags & data_flag_serf_copies) != 0;
  data.wants_ack = (flags & data_flag_wants_ack) != 0;
  data.repair = (flags & data_flag_repair) != 0;
  data.depth = in.u8();
  data.hops = in.u8();
  data.link = in.u16();
  data.sent_at = in.u32();
  data.window = in.u16();
  data.slowest = read_u48(in);
  data.bytes = in.take(in.left());
  in.set_field("first start");
  if (std::size_t{data.first_start} + data.starts > data.bytes.size()) {
    in.fail(WireFault::out_of_range);
  }
  return data;
}

LogRequest read_log_request(Reader& in) {
  const LogRequest request{.log = read_log_id(in),
                           .request = in.u16(),
                           .cookie = SyncCookie{in.u32()},
                           .since_ms = in.u32(),
                           .first = read_u48(in),
                           .wanted = in.take(in.left())};
  in.set_field("wanted");
  if (request.wanted.size() > LogRequest::wanted_bytes_max) in.fail(WireFault::too_large);
  return request;
}

LogSummary read_log_summary(Reader& in) {
  LogSummary summary{.stage = LogSummary::Stage{in.u8()},
                     .member = in.u64(),
                     .cookie = SyncCookie{in.u32()},
                     .echoed_cookie = SyncCookie{in.u32()},
                     .checksum = in.u32()};
  in.set_field("stage");
  if (summary.stage > LogSummary::Stage::last_buckets) in.fail(WireFault::unsupported);
  if (summary.has_buckets()) {
    for (std::uint32_t& bucket : summary.buckets) bucket = in.u32();
  }
  return summary;
}

LogMessage read_log_body(std::uint8_t kind, Reader& in) {
  switch (kind) {
    case 0:
      return read_log_data(in);
    case 1:
      return LogAck{.log = read_log_id(in),
                    .link = in.u16(),
                    .sent_at = in.u32(),
                    .complete = read_u48(in),
                    .received = in.u16()};
    case 2:
      return read_log_request(in);
    case 3:
      return LogStatus{.log = read_log_id(in),
                       .request = in.u16(),
                       .cookie = SyncCookie{in.u32()},
                       .oldest = read_u48(in),
                       .start = read_log_position(in),
                       .head = read_log_position(in),
                       .own = in.u8() != 0};
    case 4:
      return LogReport{.log = read_log_id(in),
                       .member = in.u64(),
                       .delivered = read_u48(in),
                       .sampled = in.u8() != 0};
    case 5:
      return read_log_summary(in);
    case 6:
      return LogHeads{.cookie = SyncCookie{in.u32()},
                      .raw = in.take(in.left() - in.left() % log_head_bytes)};
    case 7:
      return LogOffer{.end = read_log_head(in.take(log_head_bytes)).value_or(LogHead{}),
                      .cookie = SyncCookie{in.u32()}};
    case 8:
      return LogReceipt{.log = read_log_id(in),
                        .cookie = SyncCookie{in.u32()},
                        .oldest = read_u48(in),
                        .complete = read_u48(in)};
    default:
      in.set_field("kind");
      in.fail(WireFault::unsupported);
      return {};
  }
}

struct LogBodyWriter {
  Writer& out;

  void operator()(const LogData& data) {
    put_log_id(data.log, out);
    out.u64(data.epoch);
    put_log_position(data.position, out);
    out.u16(data.starts);
    out.u16(data.first_start);
    out.u32(data.age_ms);
    out.u8(static_cast<std::uint8_t>((data.serf_copies ? data_flag_serf_copies : 0) |
                                     (data.wants_ack ? data_flag_wants_ack : 0) |
                                     (data.repair ? data_flag_repair : 0)));
    out.u8(data.depth);
    out.u8(data.hops);
    out.u16(data.link);
    out.u32(data.sent_at);
    out.u16(data.window);
    put_u48(data.slowest, out);
    out.put(data.bytes);
  }
  void operator()(const LogAck& ack) {
    put_log_id(ack.log, out);
    out.u16(ack.link);
    out.u32(ack.sent_at);
    put_u48(ack.complete, out);
    out.u16(ack.received);
  }
  void operator()(const LogRequest& request) {
    put_log_id(request.log, out);
    out.u16(request.request);
    out.u32(to_number(request.cookie));
    out.u32(request.since_ms);
    put_u48(request.first, out);
    out.put(request.wanted);
  }
  void operator()(const LogStatus& status) {
    put_log_id(status.log, out);
    out.u16(status.request);
    out.u32(to_number(status.cookie));
    put_u48(status.oldest, out);
    put_log_position(status.start, out);
    put_log_position(status.head, out);
    out.u8(status.own ? 1 : 0);
  }
  void operator()(const LogReport& report) {
    put_log_id(report.log, out);
    out.u64(report.member);
    put_u48(report.delivered, out);
    out.u8(report.sampled ? 1 : 0);
  }
  void operator()(const LogSummary& summary) {
    out.u8(static_cast<std::uint8_t>(summary.stage));
    out.u64(summary.member);
    out.u32(to_number(summary.cookie));
    out.u32(to_number(summary.echoed_cookie));
    out.u32(summary.checksum);
    if (!summary.has_buckets()) return;
    for (const std::uint32_t bucket : summary.buckets) out.u32(bucket);
  }
  void operator()(const LogHeads& heads) {
    out.u32(to_number(heads.cookie));
    out.put(heads.raw);
  }
  void operator()(const LogOffer& offer) {
    put_log_head(offer.end, out);
    out.u32(to_number(offer.cookie));
  }
  void operator()(const LogReceipt& receipt) {
    put_log_id(receipt.log, out);
    out.u32(to_number(receipt.cookie));
    put_u48(receipt.oldest, out);
    put_u48(receipt.complete, out);
  }
};

}  // namespace

LogHead LogHeads::operator[](std::size_t index) const {
  return *read_log_head(raw.subspan(index * log_head_bytes, log_head_bytes));
}

[[gnu::flatten]] Decoded<LogMessage> decode_log_message(Bytes body) {
  Reader in(body, "log message");
  const std::uint8_t kind = in.u8();
  const LogMessage message = read_log_body(kind, in);
  if (in.left() > 0) in.fail(WireFault::malformed);
  if (!in.ok()) return std::unexpected(in.error());
  return message;
}

[[gnu::flatten]] void encode_log_message(const LogMessage& message, Writer& out) {
  out.u8(log_message_type);
  out.u8(static_cast<std::uint8_t>(message.index()));
  std::visit(LogBodyWriter{out}, message);
}

void put_log_head(const LogHead& head, Writer& out) {
  put_log_id(head.log, out);
  out.u64(head.epoch);
  put_log_position(head.head, out);
  out.u32(head.age_ms);
}

std::optional<LogHead> read_log_head(Bytes entry) {
  if (entry.size() != log_head_bytes) return std::nullopt;
  Reader in(entry);
  return LogHead{
      .log = read_log_id(in), .epoch = in.u64(), .head = read_log_position(in), .age_ms = in.u32()};
}

void add_log_head_age(MutableBytes entry, std::uint64_t age_ms) {
  const MutableBytes field = entry.last(sizeof(std::uint32_t));
  const std::uint64_t sum = Reader(field).u32() + std::min<std::uint64_t>(age_ms, UINT32_MAX);
  Writer(field).u32(static_cast<std::uint32_t>(std::min<std::uint64_t>(sum, UINT32_MAX)));
}

std::optional<std::uint64_t> log_message_subject(Bytes message) {
  Reader in(message);
  in.skip(1);
  const std::uint8_t kind = in.u8();
  if (kind == LogMessage(LogSummary{}).index()) in.skip(1);
  const std::uint64_t subject = in.u64();
  if (!in.ok() || kind == LogMessage(LogHeads{}).index()) return std::nullopt;
  return subject;
}

}  // namespace starling
