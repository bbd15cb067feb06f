#include "agent/cli/top_view.h"

#include <algorithm>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "agent/cli/color.h"
#include "node/member/base/durations.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

std::string row(std::string_view label, std::string_view text) {
  return " " + fit_to_width(label, 12) + " " + std::string(text);
}

std::string rate(double value) {
  return value < 10 ? fmt::format("{:.1f}/s", value)
                    : grouped(static_cast<std::uint64_t>(value)) + "/s";
}

// Formats a count, in red if it is not zero.
std::string alarm(std::uint64_t count, std::string_view what, bool colored) {
  const std::string text = fmt::format("{} {}", grouped(count), what);
  return colored && count > 0 ? paint(text, Color::red) : text;
}

// Formats a queue's length and the age of its oldest message.
std::string queue(std::uint64_t waiting, std::string_view what, std::uint64_t age_ms) {
  std::string text = fmt::format("{} {}", grouped(waiting), what);
  if (waiting > 0) text += fmt::format(" ({:.1f} s)", static_cast<double>(age_ms) / 1000);
  return text;
}

// The remaining incidents are only counted, so that the sections below them stay on the screen.
constexpr std::size_t top_incidents_max = 4;

std::vector<std::string> top_incidents(const TopStats& top, bool colored) {
  std::vector<std::string> lines;
  if (!top.report) return lines;
  const std::span open(top.report->open);
  for (const incidents::Incident& one : open.first(std::min(open.size(), top_incidents_max)))
    lines.push_back(incident_line(one, top.report->now_us, colored));
  if (open.size() > lines.size())
    lines.push_back(fmt::format("and {} more; run starling status", open.size() - lines.size()));
  return lines;
}

// With these bounds, a fleet of any size takes at most seven lines.
constexpr std::size_t top_zones_shown_max = 3, top_cell_names_columns = 50;

// Names as many unreachable cells as fit in a line, and counts the others.
std::string unreachable_cell_names(const std::vector<CellStatus>& cells) {
  std::string names;
  std::uint64_t hidden = 0;
  for (const CellStatus& cell : cells) {
    if (cell.bridges > 0) continue;
    if (names.empty() || names.size() + cell.name.size() <= top_cell_names_columns) {
      names.append(names.empty() ? "" : ", ").append(printable(cell.name));
    } else {
      ++hidden;
    }
  }
  return hidden > 0 ? fmt::format("{} and {} more", names, grouped(hidden)) : names;
}

void add_zone_rows(std::vector<std::string>& lines, const std::vector<CellStatus>& cells,
                   bool colored) {
  const auto by_name = zone_totals(cells);
  std::vector<std::pair<std::string, CellTotals>> zones(by_name.begin(), by_name.end());
  std::ranges::stable_sort(zones, std::ranges::greater(), [](const auto& zone) {
    return std::pair(zone.second.cells_unreachable, zone.second.failed);
  });
  const std::size_t shown = std::min(zones.size(), top_zones_shown_max);
  for (const auto& [name, totals] : std::span(zones).first(shown)) {
    lines.push_back(fmt::format("   {:10} {}", name.empty() ? "no zone" : printable(name),
                                cell_totals_text(totals, colored)));
  }
  if (shown < zones.size())
    lines.push_back(
        fmt::format("   {} of {} zones shown; run starling cells", shown, zones.size()));
}

void add_fleet_rows(std::vector<std::string>& lines, const TopCell& cell, bool colored) {
  if (cell.fleet && *cell.fleet) {
    const std::vector<CellStatus>& cells = (*cell.fleet)->cells;
    if (const std::string names = unreachable_cell_names(cells); !names.empty())
      lines.push_back(row("unreachable", paint(names, colored ? Color::yellow : Color::none)));
    lines.push_back(row("fleet", cell_totals_text(cell_totals(cells), colored)));
    add_zone_rows(lines, cells, colored);
  } else {
    lines.push_back(row("fleet", cell.fleet ? printable(cell.fleet->error()) : "loading"));
  }
  lines.push_back(row("this agent",
                      fmt::format("{} of cell {}, known directories: {}",
                                  cell.bridge ? "bridge" : "member", cell.name, cell.directories)));
}

std::string top_fleet_text(const TopCell& cell) {
  if (!cell.fleet) return "loading";
  if (!*cell.fleet) return printable(cell.fleet->error());
  const std::vector<CellStatus>& cells = (*cell.fleet)->cells;
  const std::string names = unreachable_cell_names(cells);
  return cell_totals_text(cell_totals(cells), false) +
         (names.empty() ? "" : "; unreachable: " + names);
}

}  // namespace

std::string elapsed_text(std::uint64_t from_us, std::uint64_t to_us) {
  constexpr std::uint64_t elapsed_us_max = INT64_MAX / 2000;
  return time_text(
      std::chrono::microseconds(std::min(to_us - std::min(from_us, to_us), elapsed_us_max)));
}

std::string incident_line(const incidents::Incident& incident, std::uint64_t now_us, bool colored) {
  const Color color = !colored ? Color::none : incident.is_critical() ? Color::red : Color::yellow;
  return fmt::format("{}  {} ({}, {})", paint(fit_to_width(incident.severity(), 8), color),
                     printable(incident.summary), printable(incident.kind),
                     elapsed_text(incident.started_us, now_us));
}

std::string cell_totals_text(const CellTotals& totals, bool colored) {
  const std::string cells = grouped(totals.cells) + (totals.cells == 1 ? " cell" : " cells");
  const std::string members =
      fmt::format("{} alive, {}", grouped(totals.alive), alarm(totals.failed, "failed", colored));
  if (totals.cells_unreachable == 0) return fmt::format("{}: {}", cells, members);
  return fmt::format("{} ({} unreachable): {}, {} unreachable", cells,
                     grouped(totals.cells_unreachable), members, grouped(totals.unreachable));
}

std::vector<std::string> top_frame(const TopStats& top, const TopSize& size, bool colored) {
  const auto strong = [&](const std::string& text) {
    return colored ? paint(text, Color::bold) : text;
  };
  std::vector<std::string> lines;
  lines.push_back(fmt::format(" {}  {}", strong("starling top"), top.node));
  for (const std::string& line : top_incidents(top, colored)) lines.push_back(" " + line);
  lines.push_back(top.warning.empty() ? "" : fmt::format(" {}", strong(top.warning)));
  if (!top.cell.name.empty()) add_fleet_rows(lines, top.cell, colored);
  lines.push_back(
      row(top.cell.name.empty() ? "members" : "this cell",
          fmt::format("{} alive, {} leaving, {}, {} left", grouped(top.alive), grouped(top.leaving),
                      alarm(top.failed, "failed", colored), grouped(top.left))));
  lines.push_back(row("hosted", grouped(top.hosted) + " on this agent"));
  lines.push_back(row("health", top.health == 0 ? "0 (healthy)"
                                                : alarm(static_cast<std::uint64_t>(top.health),
                                                        "(worst is 7)", colored)));
  lines.emplace_back();
  lines.push_back(row("probes", fmt::format("{}, acks {}, {} failed in total", rate(top.probes),
                                            rate(top.acks), grouped(top.probes_failed))));
  lines.push_back(
      row("packets", fmt::format("{} in, {} out, {}", rate(top.packets_in), rate(top.packets_out),
                                 alarm(top.packets_dropped, "dropped", colored))));
  lines.push_back(row("traffic", fmt::format("{}/s in, {}/s out", bytes_text(top.bytes_in),
                                             bytes_text(top.bytes_out))));
  lines.push_back(row("streams", fmt::format("{} open, {} RPC clients", grouped(top.streams),
                                             grouped(top.rpc_clients))));
  lines.emplace_back();
  lines.push_back(
      row("queued", fmt::format("{}, {}, {}, {}",
                                queue(top.membership_queue, "membership", top.membership_age_ms),
                                queue(top.intent_queue, "intents", top.intent_age_ms),
                                queue(top.event_queue, "events", top.event_age_ms),
                                queue(top.query_queue, "queries", top.query_age_ms))));
  lines.push_back(row("digests", fmt::format("{} equal, {} completed, {}", grouped(top.syncs_equal),
                                             grouped(top.syncs_completed),
                                             alarm(top.syncs_failed, "failed", colored))));
  const auto per_event = [&](std::uint64_t count) {
    return static_cast<double>(count) /
           static_cast<double>(std::max<std::uint64_t>(top.user_events, 1));
  };
  lines.push_back(row(
      "events",
      fmt::format("{} delivered, {:.2f} copies and {:.1f} ids each, {} repaired, {} compared",
                  grouped(top.user_events), per_event(top.event_copies), per_event(top.event_ids),
                  grouped(top.user_events_repaired), grouped(top.event_comparisons))));
  lines.push_back(row("suspicions", fmt::format("{}, {} refuted by this agent",
                                                alarm(top.suspicions, "active", colored),
                                                grouped(top.refutations))));
  for (const auto& [name, by] : top.suspected) {
    lines.push_back(fmt::format("   {} {}", fit_to_width(name, 24), by));
  }
  if (!top.missed_heartbeats.empty()) {
    lines.push_back(row("heartbeats", "longest gaps in the last 24 hours, by observed member"));
  }
  for (const auto& [name, length] : top.missed_heartbeats) {
    lines.push_back(fmt::format("   {} {}", fit_to_width(name, 24), length));
  }
  if (lines.size() > size.rows) lines.resize(size.rows);
  for (std::string& line : lines) {
    if (columns_of(line) > size.columns) line = fit_to_width(line, size.columns);
  }
  return lines;
}

std::string top_line(const TopStats& top) {
  std::string line = fmt::format(
      "{}: {} alive, {} leaving, {} failed, {} left, {} suspected, health {}, {:.1f} probes/s, "
      "{:.1f} "
      "packets/s "
      "in, {:.1f} out, {}/s in, {}/s out, queued {}",
      top.cell.name.empty() ? top.node : top.node + " in cell " + top.cell.name, top.alive,
      top.leaving, top.failed, top.left, top.suspicions, top.health, top.probes, top.packets_in,
      top.packets_out, bytes_text(top.bytes_in), bytes_text(top.bytes_out),
      top.membership_queue + top.intent_queue + top.event_queue + top.query_queue);
  for (const auto& [name, by] : top.suspected) line += fmt::format("; suspected: {} {}", name, by);
  for (const std::string& incident : top_incidents(top, false)) line += "; " + incident;
  if (!top.cell.name.empty()) line += "; fleet: " + top_fleet_text(top.cell);
  if (!top.warning.empty()) line += "; " + top.warning;
  return line;
}

}  // namespace starling::agent::cli
