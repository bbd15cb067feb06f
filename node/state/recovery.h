// Reads a snapshot file: the members that were alive, the clocks, and the local incarnation.
//
// protocol/serf section 15; also reads files written by Serf. Each line is one record, and later
// lines override earlier ones. Invalid lines are skipped with a warning, and an unterminated last
// line is ignored. The file may list a million members or contain garbage, so it is read in chunks,
// using about 40 bytes of memory per member, and only a random sample of members is returned. Runs
// on the caller's thread and may block on the disk.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "core/api/options.h"

namespace starling::node {

// Prefixes of the lines that starling adds to the format; Serf skips them as comments. They record
// an upper bound of the local incarnation, and the cursor of an ordered handler: its key, a space
// and the cursor. An empty cursor removes the key.
inline constexpr std::string_view incarnation_prefix = "# starling incarnation: ";
inline constexpr std::string_view cursor_prefix = "# starling cursor: ";
// Records the cell of the listed members; see Snapshot::set_cell().
inline constexpr std::string_view cell_prefix = "# starling cell: ";
// Records CommandHistory::events_from_us, followed by a period. It must be valid for only one
// start, so the line is not terminated: opening the file truncates it, even on a full disk.
inline constexpr std::string_view exit_prefix = "# starling exit: ";
// Begins the keys of the cursors of command_history.h.
inline constexpr std::string_view signed_prefix = "signed:";
inline constexpr std::string_view contacts_prefix = "# starling contacts: ";

// Where consumers resume, by key. A key has no white space, and a value no newline. The keys of
// Checkpoints contain a colon, and those of ordered handlers do not.
using Cursors = std::map<std::string, std::string>;
// Parses a key or a value that consists of numbers. Returns none if one is invalid.
std::vector<std::uint64_t> numbers_in(std::string_view text, char separator);

struct SnapshotNode {
  std::string name;
  std::string address;  // "ip:port" from the file, not validated
};

struct Recovered {
  std::vector<SnapshotNode> nodes;  // alive at the end, in random order; at most nodes_max
  std::size_t alive = 0;            // total alive before sampling
  std::uint64_t clock = 0, event_clock = 0, query_clock = 0;  // last seen
  std::uint32_t incarnation = 0;  // upper bound of the incarnations of earlier runs
  Cursors cursors;                // kept across a leave
  std::string cell;               // kept across a leave
  std::string contacts;           // see Snapshot::set_contacts()
  bool leave_ignored = false;     // the file records a leave, but rejoin_after_leave is set
  std::optional<std::uint64_t> events_from_us = {};  // see exit_prefix
  std::vector<std::string> warnings;
  std::size_t further_warnings = 0;
  std::uint64_t bytes = 0;    // the size of the file
  std::uint64_t wall_us = 0;  // from RecoveryOptions
  // Set by the host when it opens the file for writing.
  std::uint32_t incarnation_bound = 0;  // of this run
  std::string fault;                    // why the file must be rewritten, or ""
};

struct RecoveryOptions {
  bool rejoin_after_leave = false;
  std::size_t nodes_max = 1024;        // maximum members returned
  std::size_t names_max = 1u << 20;    // maximum members tracked; further ones are skipped
  std::size_t cursors_max = 1u << 27;  // likewise; enough for the largest log tables
  std::uint64_t seed = 0;              // for the random sample and the hash of names
  std::uint64_t wall_us = 0;           // the current time since 1970, which gives the downtime
};

// Maximum length of a record. Recovery skips longer lines with a warning.
inline constexpr std::size_t snapshot_line_bytes_max = 4096;

// Reads from `offset` into the buffer. Returns 0 at the end of the file, or an error for the user.
using ReadAt =
    std::function<std::expected<std::size_t, std::string>(std::uint64_t offset, std::span<char>)>;

std::expected<Recovered, std::string> recover(const ReadAt& read_at,
                                              const RecoveryOptions& options);

// Makes an engine continue the clocks, the incarnation and the events of the previous run. Set the
// name in `options` first.
void restore(const Recovered& earlier, EngineOptions& options);

// The refutations and tag changes that may follow a save without reaching the saved bound.
inline constexpr std::uint32_t incarnation_reserve = 64;
// Returns the bound to save while the member has `incarnation`.
std::uint32_t incarnation_bound_above(std::uint32_t incarnation);
// Sets the bound of a run that starts at `first` or above `earlier`. Returns the line that must be
// durable in the snapshot before the first alive message is sent.
std::string reserve_incarnations(Recovered& earlier, Incarnation first);

}  // namespace starling::node
