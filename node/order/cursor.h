// Event ids and cursors, and their text form.
//
// A group is the set of sequencers with one topic list. Each group has one log. An event's id is
// its position in that log, written `EPOCH-COUNTER`, with `@GROUP` appended unless the list is
// `all`. A cursor has a position for each log that a consumer reads, separated by commas.
//
// Values and pure functions.
#pragma once

#include <expected>
#include <map>
#include <string>

#include "wire/order_batch.h"

namespace starling::order {

// A hash of a topic list.
enum class GroupId : std::uint32_t {
  all = 0,
  // Not a group: one member's own log of FIFO, causal and time order events. Its epoch identifies
  // the member's run. Written `@local`.
  local = 0xffff'ffff,
};
// `topics` is a sorted topic list, as the `sequencer` tag has it.
GroupId group_of(std::string_view topics);

// For each log, the position up to which a consumer has read.
using Cursor = std::map<GroupId, Position>;

// Appends the id of the event at `position` to `out`.
void append_id(GroupId group, Position position, std::string& out);
// An empty cursor is written `0-0`.
std::string to_text(const Cursor& cursor);
// Parses an id or a cursor. The error is for the user.
std::expected<Cursor, std::string> parse_cursor(std::string_view text);

}  // namespace starling::order
