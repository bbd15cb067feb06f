#include "agent/host/snapshot/snapshot.h"

#include <algorithm>
#include <utility>

#include "agent/base/dns/addresses.h"
#include "agent/base/text_file.h"
#include "core/api/options.h"

namespace starling::agent {
namespace {

// Mirror rows per compaction batch: about 64 KiB and less than a millisecond.
constexpr std::size_t part_rows = 1024;
// Pending lines beyond this size go to the writer without waiting for the tick.
constexpr std::size_t pending_bytes_max = 256 * 1024;
constexpr std::uint64_t line_bytes_usual = 128;
// How far the stored incarnation bound is set above the current incarnation. The bound is raised
// when half of this is used up; one tick cannot use the other half.
constexpr std::uint32_t incarnation_reserve = 64;

bool in_snapshot(MemberStatus status) {
  return status == MemberStatus::alive || status == MemberStatus::leaving;
}

// A name that contains a newline cannot be stored.
bool writable(std::string_view name) {
  return name.find('\n') == std::string_view::npos;
}

void add_alive(std::string& out, std::string_view name, std::string_view address) {
  if (!writable(name) || !writable(address)) return;
  fmt::format_to(std::back_inserter(out), "alive: {} {}\n", name, address);
}

void add_cursor(std::string& lines, std::string_view key, std::string_view cursor) {
  fmt::format_to(std::back_inserter(lines), "{}{} {}\n", cursor_prefix, key, cursor);
}

}  // namespace

std::expected<std::unique_ptr<Snapshot>, std::string> Snapshot::open(EventLoop& loop, Log& log,
                                                                     MembersMirror& members,
                                                                     const Options& options) {
  // Reading a pipe or a device might never finish.
  if (is_special_file(options.path)) {
    return std::unexpected("failed to open snapshot: " + options.path + " is not a regular file");
  }
  auto recovered = recover_file(options.path, options.recovery);
  if (!recovered) return std::unexpected("failed to recover snapshot: " + recovered.error());
  for (const std::string& warning : recovered->warnings) {
    log.warn("serf: snapshot: {}", warning);
  }
  if (recovered->further_warnings > 0) {
    log.warn("serf: snapshot: {} further lines were skipped", recovered->further_warnings);
  }
  if (recovered->leave_ignored) log.info("serf: Ignoring previous leave in snapshot");
  auto file = SnapshotFile::open(options.path);
  if (!file) return std::unexpected("failed to open snapshot: " + file.error());
  // The bound must be durable before the first alive message is sent.
  const std::uint32_t bound = std::min(std::max(recovered->incarnation, options.incarnation_min),
                                       earlier_incarnation_max - incarnation_reserve) +
                              incarnation_reserve;
  auto bound_written = file->append(fmt::format("{}{}\n", incarnation_prefix, bound));
  if (bound_written) bound_written = file->sync();
  std::unique_ptr<Snapshot> snapshot(
      new Snapshot(loop, log, members, options, std::move(*recovered), std::move(*file)));
  snapshot->incarnation_bound_ = bound;
  if (!bound_written) snapshot->lost(bound_written.error());
  return snapshot;
}

Snapshot::Snapshot(EventLoop& loop, Log& log, MembersMirror& members, Options options,
                   Recovered recovered, SnapshotFile file)
    : loop_(loop),
      log_(log),
      members_(members),
      options_(std::move(options)),
      recovered_(std::move(recovered)),
      previous_(recovered_.nodes),
      clock_(recovered_.clock),
      event_clock_(recovered_.event_clock),
      query_clock_(recovered_.query_clock),
      cursors_(recovered_.cursors),
      self_(std::make_shared<Snapshot*>(this)),
      writer_(std::make_unique<SnapshotWriter>(std::move(file),
                                               [&loop, self = self_](const SnapshotReport& report) {
                                                 loop.post([self, report] {
                                                   if (*self != nullptr) (*self)->on_report(report);
                                                 });
                                               })) {}

Snapshot::~Snapshot() {
  stop();
  *self_ = nullptr;
}

void Snapshot::set_cell(const std::string& cell) {
  if (std::exchange(recovered_.cell, cell) == cell) return;
  recovered_.nodes.clear();
  recovered_.contacts.clear();
  previous_.clear();
  incomplete_ = true;  // the compaction replaces the cell and its members in one step
}

void Snapshot::set_contacts(const std::string& addresses) {
  if (left_) return;
  recovered_.contacts = addresses;
  pending_.append(contacts_prefix).append(addresses) += '\n';
}

void Snapshot::start(Ask ask) {
  ask_ = std::move(ask);
  tick();
}

void Snapshot::stop() {
  loop_.cancel(std::exchange(timer_, 0));
  if (!writer_) return;
  if (walk_) writer_->abandon_compaction();
  end_compaction();
  write_pending(true);
  writer_->stop();
}

void Snapshot::tick() {
  timer_ = loop_.after(options_.tick_interval, [this] { tick(); });
  ask_();
  write_pending();
  compact_if_needed();
}

void Snapshot::on_member(const events::Member& event) {
  if (left_ || !event.change) return;
  switch (*event.change) {
    case MemberEventKind::join:
      add_alive(pending_, event.name, format_endpoint(event.endpoint));
      break;
    case MemberEventKind::leave:
    case MemberEventKind::failed:
      if (writable(event.name)) {
        fmt::format_to(std::back_inserter(pending_), "not-alive: {}\n", event.name);
      }
      break;
    case MemberEventKind::update:
    case MemberEventKind::reap:
      return;
  }
  if (pending_.size() > pending_bytes_max) write_pending();
}

void Snapshot::on_user_event(std::uint64_t time) {
  if (!left_) write_clock("event-clock: ", time, event_clock_);
}

void Snapshot::on_query(std::uint64_t time) {
  if (!left_) write_clock("query-clock: ", time, query_clock_);
}

void Snapshot::set_cursor(const std::string& key, const std::string& cursor) {
  const std::string before = std::exchange(cursors_[key], cursor);
  if (cursor.empty()) cursors_.erase(key);
  if (cursor == before) return;
  add_cursor(pending_, key, cursor);
  // Losing a later cursor only repeats events, but losing the first one would skip them.
  write_pending(before.empty());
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
  fmt::format_to(std::back_inserter(pending_), "{}{}\n", prefix, time);
}

void Snapshot::raise_incarnation_bound(std::uint32_t incarnation) {
  if (incarnation + incarnation_reserve / 2 <= incarnation_bound_) return;
  if (incarnation > earlier_incarnation_max - incarnation_reserve) return;
  incarnation_bound_ = incarnation + incarnation_reserve;
  fmt::format_to(std::back_inserter(pending_), "{}{}\n", incarnation_prefix, incarnation_bound_);
  write_pending();  // write the bound before it is reached
}

void Snapshot::leave() {
  if (std::exchange(left_, true)) return;
  if (walk_) writer_->abandon_compaction();
  end_compaction();
  previous_.clear();
  pending_ += "leave\n";
  write_pending(true);
}

void Snapshot::write_pending(bool sync) {
  if (pending_.empty()) return;
  if (!writer_->append(std::exchange(pending_, {}), sync)) lost("the disk is too slow");
}

// Records that lines were lost, which schedules a compaction.
void Snapshot::lost(std::string_view why) {
  if (!incomplete_) log_.err("serf: Failed to update snapshot: {}", why);
  incomplete_ = true;
  if (!last_failure_) last_failure_ = EventLoop::now();
}

void Snapshot::on_report(const SnapshotReport& report) {
  switch (report.kind) {
    case SnapshotReport::Kind::failed:
      return lost(report.error);
    case SnapshotReport::Kind::part_taken:
      if (walk_ && !last_part_sent_) send_part();
      return;
    case SnapshotReport::Kind::compacted:
      end_compaction();
      last_failure_.reset();
      return;
    case SnapshotReport::Kind::not_written:
      log_.err("serf: Failed to compact snapshot: {}", report.error);
      end_compaction();
      incomplete_ = true;  // retry later
      last_failure_ = EventLoop::now();
      return;
  }
}

void Snapshot::compact_if_needed() {
  if (left_ || walk_) return;
  const std::uint64_t rows = members_alive_ + previous_.size() + cursors_.size();
  const bool too_long =
      writer_->bytes() > std::max(2 * line_bytes_usual * rows, options_.compaction_bytes_min);
  if (!too_long && !incomplete_) return;
  if (last_failure_ && EventLoop::now() - *last_failure_ < options_.repair_interval) return;
  walk_.emplace();
  last_part_sent_ = false;
  // Cleared at the start, because lines lost during this compaction need another one.
  incomplete_ = false;
  writer_->begin_compaction();
}

// Sends the next batch of members to the compaction. Changes during the compaction are appended to
// the new file too; pending ones are written first, so that an older change cannot override a
// member in this batch.
void Snapshot::send_part() {
  write_pending();
  std::string part;
  const bool more = members_.visit_more(*walk_, part_rows, [&](const MemberView& row) {
    if (in_snapshot(row.status)) add_alive(part, row.name, format_endpoint(row.endpoint));
  });
  if (more) return writer_->compact_part(std::move(part));
  for (const SnapshotNode& node : previous_) {
    if (!members_.find(node.name)) add_alive(part, node.name, node.address);
  }
  fmt::format_to(std::back_inserter(part), "clock: {}\nevent-clock: {}\nquery-clock: {}\n{}{}\n",
                 clock_, event_clock_, query_clock_, incarnation_prefix, incarnation_bound_);
  for (const auto& [key, cursor] : cursors_) add_cursor(part, key, cursor);
  if (!recovered_.cell.empty()) part.append(cell_prefix).append(recovered_.cell) += '\n';
  if (!recovered_.contacts.empty())
    part.append(contacts_prefix).append(recovered_.contacts) += '\n';
  last_part_sent_ = true;
  writer_->compact_part(std::move(part));
  writer_->finish_compaction();
}

void Snapshot::end_compaction() {
  walk_.reset();
}

}  // namespace starling::agent
