// RecordSender: packs records into datagrams and sends each datagram when it is full.
//
// Stack-allocated for one burst to one peer. The caller ends the burst with finish(). To preserve
// order, do not send other messages while a datagram is partly filled.
#pragma once

#include "core/digest/record_source.h"
#include "wire/sync.h"
#include "wire/sync_records.h"

namespace starling {

// Outgoing traffic of one burst.
struct SyncTraffic {
  std::uint32_t messages = 0;
  std::uint64_t bytes = 0;
};

// Sends messages to one peer and counts them.
class SyncOutbox {
 public:
  SyncOutbox(RecordSource& source, const Endpoint& to, std::size_t space)
      : source_(source), to_(to), message_bytes_max_(std::min(space, sync_message_bytes_max)) {}

  // Returns a writer for an empty message of the permitted size.
  Writer message_writer() { return Writer(MutableBytes(buffer_).first(message_bytes_max_)); }
  // Sends an encoded message, typically one written to message_writer().
  void send(Bytes message) {
    ++traffic_.messages;
    traffic_.bytes += message.size();
    source_.send(to_, message);
  }
  template <class Message>
  void send(const SyncHeader& header, const Message& message) {
    Writer out = message_writer();
    encode(header, message, out);
    CHECK(out.ok());
    send(out.written());
  }

  RecordSource& source() { return source_; }
  const Endpoint& to() const { return to_; }
  std::size_t space() const { return message_bytes_max_; }
  const SyncTraffic& traffic() const { return traffic_; }

 private:
  RecordSource& source_;
  Endpoint to_;
  std::size_t message_bytes_max_;
  SyncTraffic traffic_;
  std::array<std::byte, sync_message_bytes_max> buffer_;
};

class RecordSender {
 public:
  // `flags` are set on every datagram. Only finish() sets flag_last.
  RecordSender(SyncOutbox& out, const SyncHeader& header, std::uint8_t flags)
      : out_(out),
        header_(header),
        flags_(flags),
        writer_(MutableBytes(buffer_).first(out.space())) {
    begin();
  }

  void add(const MemberRecord& record);
  // Sends the remaining records. If `last` is true, always sends a datagram, with flag_last set.
  void finish(bool last);
  // Datagrams sent so far.
  std::uint32_t sent() const { return sent_; }

 private:
  void begin();
  void flush();

  SyncOutbox& out_;
  SyncHeader header_;
  std::uint8_t flags_;
  std::uint32_t sent_ = 0;
  std::array<std::byte, sync_message_bytes_max> buffer_;
  Writer writer_;
  std::optional<SyncRecordWriter> records_;
};

// Sends this shard's rows that have the given source symbols. `symbols` must be sorted, and the
// caller bounds its size. Symbols without a matching row are skipped. Scans each bucket once.
void send_records_of(std::span<const Symbol> symbols, RecordSource& source, RecordSender& sender);

// Applies the records in `message` that this shard owns. Unless the message is itself a reply,
// replies with any local rows that are newer. Calls `on_name` for each record's name hash.
template <class OnName>
void apply_records(const SyncRecords& message, const SyncHeader& reply_header, SyncOutbox& out,
                   OnName on_name);

// Returns whether the local record `held` should be sent back to the sender of `received`.
bool is_newer_record(const MemberRecord& held, const MemberRecord& received);

template <class OnName>
void apply_records(const SyncRecords& message, const SyncHeader& reply_header, SyncOutbox& out,
                   OnName on_name) {
  RecordSender replies(out, reply_header, SyncRecords::flag_reply);
  SyncRecordReader records(message.records);
  RecordSource& source = out.source();
  for (SyncRecord wire; records.next(wire);) {
    const MemberRecord record = from_wire(wire);
    on_name(record.hash);
    if (!source.owns(record.hash)) continue;
    if (is_left_request(record)) {
      if (const auto left = source.find_left(record.hash, record.name)) replies.add(*left);
      continue;
    }
    source.apply(record, out.to());
    if (message.reply()) continue;
    const std::optional<MemberRecord> held = source.find(record.hash, record.name);
    if (held && is_newer_record(*held, record)) replies.add(*held);
  }
  replies.finish(false);
}

}  // namespace starling
