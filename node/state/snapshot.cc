#include "node/state/snapshot.h"

#include <algorithm>
#include <utility>

#include "core/api/options.h"
#include "node/member/base/address_text.h"
#include "node/state/saved_file.h"

namespace starling::node {
namespace {

// Mirror rows per compaction batch: about 64 KiB and less than a millisecond.
constexpr std::size_t part_rows = 1024;
// Pending lines beyond this size go to the storage without waiting for the tick.
constexpr std::size_t pending_bytes_max = 256 * 1024;
constexpr std::uint64_t line_bytes_usual = 128;
constexpr std::size_t queued_bytes_max = 16u << 20;
// Behind this many operations, further lines share one append (group commit).
constexpr std::size_t queued_operations_max = 8;

bool in_snapshot(MemberStatus status) {
  return status == MemberStatus::alive || status == MemberStatus::leaving;
}

// A name that contains a newline cannot be stored.
bool writable(std::string_view name) {
  return name.find('\n') == std::string_view::npos;
}

void add_alive(std::string& out, std::string_view name, std::string_view address) {
  if (!writable(name) || !writable(address)) return;
  out += member::format_text("alive: {} {}\n", name, address);
}

void add_cursor(std::string& lines, std::string_view key, std::string_view cursor) {
  lines += member::format_text("{}{} {}\n", cursor_prefix, key, cursor);
}

}  // namespace

Snapshot::Snapshot(member::Context& context, Storage& storage, const member::MembersMirror& members,
                   Recovered recovered, Options options)
    : context_(context),
      storage_(storage),
      members_(members),
      options_(options),
      recovered_(std::move(recovered)),
      previous_(recovered_.nodes),
      clock_(recovered_.clock),
      event_clock_(recovered_.event_clock),
      query_clock_(recovered_.query_clock),
      incarnation_bound_(recovered_.incarnation_bound),
      cursors_(recovered_.cursors),
      bytes_(recovered_.bytes) {
  const member::Logger& log = context_.log;
  for (const std::string& warning : recovered_.warnings) log.warn("serf: snapshot: {}", warning);
  if (recovered_.further_warnings > 0)
    log.warn("serf: snapshot: {} further lines were skipped", recovered_.further_warnings);
  if (recovered_.leave_ignored) log.info("serf: Ignoring previous leave in snapshot");
  if (!recovered_.fault.empty()) lost(recovered_.fault);
}

void Snapshot::set_cell(const std::string& cell) {
  if (std::exchange(recovered_.cell, cell) == cell) return;
  // An early stop abandons the compaction.
  if (recovered_.nodes.empty() && recovered_.contacts.empty() && !cell.empty())
    pending_.append(cell_prefix).append(cell) += '\n';
  recovered_.nodes.clear();
  recovered_.contacts.clear();
  previous_.clear();
  incomplete_ = true;  // the compaction replaces the cell and its members in one step
}

void Snapshot::set_contacts(const std::string& addresses) {
  if (left_ || addresses == recovered_.contacts) return;
  recovered_.contacts = addresses;
  pending_.append(contacts_prefix).append(addresses) += '\n';
  needs_sync_ = true;  // see on_member()
}

void Snapshot::start(Ask ask) {
  ask_ = std::move(ask);
  tick();
}

void Snapshot::stop(std::optional<std::uint64_t> events_from_us) {
  ask_ = nullptr;
  abandon_compaction();
  if (!fault_.empty()) {
    // No compaction will restore the lost lines. Peers supply the members again, but not these.
    pending_ += member::format_text("clock: {}\nevent-clock: {}\nquery-clock: {}\n", clock_,
                                    event_clock_, query_clock_);
    for (const auto& [key, cursor] : cursors_) add_cursor(pending_, key, cursor);
    if (left_) pending_ += "leave\n";
  }
  // Cursors may have been appended without a sync, and a write needs a line.
  if (pending_.empty() && !cursors_.empty()) pending_ = "#\n";
  write_pending(true);
  if (!events_from_us) return;
  pending_ = member::format_text("{}{}.", exit_prefix, *events_from_us);
  write_pending(true);
  pending_ = "#\n";  // terminates that line before any further one
}

void Snapshot::tick() {
  if (!ask_) return;
  timer_.after(options_.tick_interval);
  ask_();
  if (operations_ > 0 && fault_.empty() &&
      context_.host.now() - progress_at_ >= SavedFile::write_timeout)
    lost("write " + storage_.path(StateFile::snapshot) + ": the disk does not respond");
  write_pending();
  compact_if_needed();
}

void Snapshot::on_member(const events::Member& event) {
  if (left_ || !event.change) return;
  switch (*event.change) {
    case MemberEventKind::join:
      add_alive(pending_, event.name, member::format_endpoint(event.endpoint));
      break;
    case MemberEventKind::leave:
    case MemberEventKind::failed:
      if (writable(event.name)) {
        pending_ += member::format_text("not-alive: {}\n", event.name);
      }
      break;
    case MemberEventKind::update:
    case MemberEventKind::reap:
      return;
  }
  needs_sync_ = true;  // the next run is not ready until it has found a saved member
  if (pending_.size() > pending_bytes_max) write_pending();
}

void Snapshot::on_query(std::uint64_t time) {
  if (!left_) write_clock("query-clock: ", time, query_clock_);
}

// Returns true if the cursor had another value.
bool Snapshot::change_cursor(const std::string& key, const std::string& cursor) {
  const std::string before = std::exchange(cursors_[key], cursor);
  if (cursor.empty()) cursors_.erase(key);
  if (cursor != before) add_cursor(pending_, key, cursor);
  return cursor != before;
}

void Snapshot::set_cursor(const std::string& key, const std::string& cursor) {
  // Losing a later cursor only repeats events, but losing the first one would skip them.
  const bool is_first = !cursors_.contains(key);
  if (change_cursor(key, cursor)) write_pending(is_first);
}

bool Snapshot::set_cursors(const Cursors& changes) {
  bool changed = false;
  for (const auto& [key, cursor] : changes) changed |= change_cursor(key, cursor);
  if (changed) write_pending();
  return changed;
}

void Snapshot::set_cursor_when_idle(const std::string& key, const std::string& cursor) {
  if (!change_cursor(key, cursor)) return;
  needs_sync_ = true;
  if (operations_ == 0) write_pending();
}

void Snapshot::on_numbers(const Numbers& numbers) {
  members_alive_ = numbers.members_alive;
  // A Lamport clock is one ahead of the last time seen.
  const auto seen = [](std::uint64_t time) { return time > 0 ? time - 1 : 0; };
  write_clock("clock: ", seen(numbers.member_time), clock_);
  if (!left_) write_clock("query-clock: ", seen(numbers.query_time), query_clock_);
  raise_incarnation_bound(numbers.incarnation);
}

void Snapshot::write_clock(std::string_view prefix, std::uint64_t time, std::uint64_t& written) {
  if (time <= written) return;
  written = time;
  pending_ += member::format_text("{}{}\n", prefix, time);
}

void Snapshot::raise_incarnation_bound(std::uint32_t incarnation) {
  if (incarnation + incarnation_reserve / 2 <= incarnation_bound_) return;
  if (incarnation > earlier_incarnation_max - incarnation_reserve) return;
  incarnation_bound_ = incarnation + incarnation_reserve;
  pending_ += member::format_text("{}{}\n", incarnation_prefix, incarnation_bound_);
  write_pending();  // write the bound before it is reached
}

void Snapshot::leave() {
  if (std::exchange(left_, true)) return;
  abandon_compaction();
  write_pending();
  previous_.clear();
  pending_ += "leave\n";
  write_pending(true);
}

void Snapshot::write_pending(bool sync) {
  write_clock("event-clock: ", event_seen_, event_clock_);
  if (pending_.empty()) return;
  if (!sync && ask_ && operations_ >= queued_operations_max && pending_.size() < pending_bytes_max)
    return;
  std::string lines = std::exchange(pending_, {});
  const std::size_t bytes = lines.size();
  // Each operation also counts with its overhead, because a cursor is written by itself.
  if (queued_bytes_ + bytes > queued_bytes_max)
    return lost("write " + storage_.path(StateFile::snapshot) + ": the disk is too slow");
  queued_bytes_ += bytes + line_bytes_usual;
  const auto done = [this, bytes, count = std::ranges::count(lines, '\n'),
                     start = context_.host.now()](const std::string& error) {
    queued_bytes_ -= bytes + line_bytes_usual;
    if (!error.empty()) return lost(error);
    bytes_ += bytes;
    compacted_bytes_ += bytes;
    timings_.lines += static_cast<std::uint64_t>(count);
    timings_.appending += context_.host.now() - start;
  };
  sync |= std::exchange(needs_sync_, false);
  submit(sync ? FileOp::append_and_sync : FileOp::append, std::move(lines), done);
}

void Snapshot::submit(FileOp op, std::string bytes, Storage::Done done) {
  if (operations_++ == 0) progress_at_ = context_.host.now();
  storage_.submit(StateFile::snapshot, op, std::move(bytes),
                  [this, done](const std::string& error) {
                    progress_at_ = context_.host.now();
                    if (operations_-- == queued_operations_max && ask_) write_pending();
                    done(error);
                  });
}

// Records that lines were lost, which schedules a compaction.
void Snapshot::lost(std::string_view why) {
  ++errors_;
  if (fault_.empty()) context_.log.err("serf: Failed to update snapshot: {}", why);
  fault_ = why;
  incomplete_ = true;
  if (!last_failure_) last_failure_ = context_.host.now();
}

// Runs one step of a compaction, and then starts the next.
void Snapshot::compact(FileOp op, std::string part) {
  compacted_bytes_ += part.size();
  submit(op, std::move(part), [this, op](const std::string& error) {
    if (!walk_) return;
    if (error.empty() && op != FileOp::finish_compaction) return send_part();
    walk_.reset();
    last_failure_.reset();
    if (!error.empty()) {
      if (std::exchange(fault_, error) != error)
        context_.log.err("serf: Failed to compact snapshot: {}", error);
      return lost(error);
    }
    bytes_ = compacted_bytes_;
    ++timings_.compactions;
    timings_.compacting += context_.host.now() - compaction_begun_;
    if (!incomplete_ && !std::exchange(fault_, {}).empty())
      context_.log.info("agent: Writing has resumed: file={}", storage_.path(StateFile::snapshot));
  });
}

void Snapshot::compact_if_needed() {
  if (left_ || walk_) return;
  const std::uint64_t rows = members_alive_ + previous_.size() + cursors_.size();
  const bool too_long =
      bytes_ > std::max(2 * line_bytes_usual * rows, options_.compaction_bytes_min);
  if (!too_long && !incomplete_) return;
  if (last_failure_ && context_.host.now() - *last_failure_ < options_.repair_interval) return;
  walk_.emplace();
  compaction_begun_ = context_.host.now();
  compacted_bytes_ = 0;
  // Cleared at the start, because lines lost during this compaction need another one.
  incomplete_ = false;
  compact(FileOp::begin_compaction);
}

// Sends the next batch of members to the compaction. Changes during the compaction are appended to
// the new file too; they keep their order, so the last line of each member is current.
void Snapshot::send_part() {
  write_pending();
  std::string part;
  const bool more = members_.visit_more(*walk_, part_rows, [&](const member::MemberView& row) {
    if (in_snapshot(row.status)) add_alive(part, row.name, member::format_endpoint(row.endpoint));
  });
  if (more) return compact(FileOp::append_compacted, std::move(part));
  for (const SnapshotNode& node : previous_) {
    if (!members_.find(node.name)) add_alive(part, node.name, node.address);
  }
  part += member::format_text("clock: {}\nevent-clock: {}\nquery-clock: {}\n{}{}\n", clock_,
                              event_clock_, query_clock_, incarnation_prefix, incarnation_bound_);
  for (const auto& [key, cursor] : cursors_) add_cursor(part, key, cursor);
  if (!recovered_.cell.empty()) part.append(cell_prefix).append(recovered_.cell) += '\n';
  if (!recovered_.contacts.empty())
    part.append(contacts_prefix).append(recovered_.contacts) += '\n';
  compact(FileOp::finish_compaction, std::move(part));
}

void Snapshot::abandon_compaction() {
  if (walk_) submit(FileOp::abandon_compaction, {}, [](const std::string&) {});
  walk_.reset();
}

}  // namespace starling::node
