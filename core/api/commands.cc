#include "core/api/commands.h"

namespace starling {

namespace {
using CommandRecords = Records<std::uint64_t, commands::Any>;
}

bool CommandWriter::send(const Command& command) {
  return CommandRecords::send(ring_, command.request_id, command.what);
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
