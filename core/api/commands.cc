#include "core/api/commands.h"

namespace starling {

namespace {
using CommandRecords = Records<std::uint64_t, commands::Any>;
}

RingWriter& CommandWriter::ring_for(const Command& command) {
  return std::holds_alternative<commands::UserEvent>(command.what) ? user_events_ : commands_;
}

bool CommandWriter::send(const Command& command) {
  return CommandRecords::send(ring_for(command), command.request_id, command.what);
}

bool CommandWriter::send_record(Bytes record) {
  return ring_for(decode_command(record)).write(record);
}

std::vector<std::byte> record_of(const Command& command) {
  std::vector<std::byte> record(CommandRecords::bytes(command.what));
  CommandRecords::write(record, command.request_id, command.what);
  return record;
}

Command decode_command(Bytes record) {
  return {CommandRecords::header_of(record), CommandRecords::read(record)};
}

}  // namespace starling
