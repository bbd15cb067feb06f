#include "agent/cli/bench_report.h"

#include <algorithm>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "agent/base/humanize.h"
#include "agent/cli/html_report.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

std::uint64_t sustained_rate(const BenchSeries& series) {
  std::uint64_t rate = 0;
  for (const BenchResult& run : series.runs) {
    if (!run.limit) rate = std::max(rate, run.load.rate);
  }
  return rate;
}

// In a search, the first run that was not sustained had the highest overload.
std::optional<BenchLimit> first_limit(const BenchSeries& series) {
  for (const BenchResult& run : series.runs) {
    if (run.limit) return run.limit;
  }
  return series.budget_spent ? std::optional(BenchLimit{"budget", ""}) : std::nullopt;
}

std::string limit_text(const BenchLimit& limit) {
  const std::string member = limit.member.empty() ? "" : " (" + printable(limit.member) + ")";
  if (limit.kind == "peers") return "flow control or congestion control for a peer" + member;
  if (limit.kind == "local") return "a sender's own delivery of events" + member;
  if (limit.kind == "rate_limit")
    return "a sender's byte rate" + member + "; raise the agent's -event-rate-limit";
  if (limit.kind == "gossip_rate")
    return "a sender's rate limit for stop rules" + member +
           "; raise the agent's -event-gossip-rate";
  if (limit.kind == "gossip_queue")
    return "a sender's broadcast queue, which sends a few datagrams per gossip round" + member +
           "; lower gossip_interval or raise gossip_nodes in a -config-file";
  if (limit.kind == "gossip") return "a growing delay in the gossip rounds";
  if (limit.kind == "ordering") return "a backlog between the publishers and ordered delivery";
  if (limit.kind == "receiver") return "a growing backlog at a receiver" + member;
  if (limit.kind == "generator") return "the CPU time of this command";
  if (limit.kind == "rpc") return "the RPC path into the agent" + member;
  if (limit.kind == "budget") return "the byte budget; raise -budget";
  return (limit.kind == "loss" ? "incomplete delivery" : "refused events") + member;
}

double bench_ms(Duration time) {
  return std::chrono::duration<double, std::milli>(time).count();
}

nlohmann::ordered_json limit_json(const std::optional<BenchLimit>& limit) {
  if (!limit) return nullptr;
  return {{"kind", limit->kind}, {"member", limit->member}};
}

void add_delivery_json(nlohmann::ordered_json& shown, const BenchDelivery& delivery) {
  const BenchLatency& latency = delivery.latency;
  shown["responded"] = delivery.responded;
  shown["received"] = delivery.received;
  shown["lost_with_gap"] = delivery.lost_with_gap;
  shown["lost_without_gap"] = delivery.lost_without_gap;
  shown["duplicates"] = delivery.duplicates;
  shown["reordered"] = delivery.reordered;
  shown["latency_ms"] = {{"p50", bench_ms(latency.p50)},
                         {"p90", bench_ms(latency.p90)},
                         {"p99", bench_ms(latency.p99)},
                         {"p999", bench_ms(latency.p999)},
                         {"max", bench_ms(latency.max)}};
  shown["backlog_ms"] = bench_ms(delivery.backlog);
  shown["clock_uncertainty_ms"] = bench_ms(delivery.clock_uncertainty);
}

std::string rounded_text(std::optional<double> value) {
  return value ? grouped(static_cast<std::uint64_t>(std::llround(*value))) : "–";
}

std::string decimal_text(std::optional<double> value) {
  return value ? fmt::format("{:.{}f}", *value, *value < 10 ? 2 : *value < 100 ? 1 : 0) : "–";
}

std::string comparison_title(const BenchComparison& all) {
  return fmt::format("{} of {} members sampled", all.sampled, grouped(all.members));
}

std::vector<Row> comparison_rows(const BenchComparison& all) {
  std::vector<Row> rows(1);
  for (const char* title : {"mode", "size", "senders", "rate", "throughput", "p50 ms", "p99 ms",
                            "max ms", "coverage", "copies", "bytes", "limit"})
    rows[0].push_back({title});
  for (const BenchSeries& series : all.series) {
    for (const BenchResult& run : series.runs) {
      const auto ms = [&](Duration time) {
        return Cell{run.total.received > 0 ? decimal_text(bench_ms(time)) : "–"};
      };
      rows.push_back({{series.mode()},
                      {grouped(run.load.payload_bytes)},
                      {grouped(series.senders)},
                      {grouped(run.load.rate)},
                      {rounded_text(run.throughput)},
                      ms(run.total.latency.p50),
                      ms(run.total.latency.p99),
                      ms(run.total.latency.max),
                      {run.accepted > 0 ? reached_text(1 - run.coverage) : "–",
                       run.total.intact() ? Color::none : Color::red},
                      {decimal_text(run.copies)},
                      {rounded_text(run.bytes)},
                      {run.limit ? run.limit->kind : "none"}});
    }
  }
  return rows;
}

std::string comparison_notes(const BenchComparison& all) {
  Duration uncertainty{};
  std::string notes;
  std::map<std::string, std::string> limits;
  for (const BenchSeries& series : all.series) {
    for (const BenchResult& run : series.runs) {
      uncertainty = std::max(uncertainty, run.total.clock_uncertainty);
      if (run.limit) limits.emplace(run.limit->kind, limit_text(*run.limit));
      for (const BenchDelivery& member : run.members) {
        if (member.intact()) continue;
        notes += fmt::format(
            "incomplete delivery: {} rate={} member={} responded={} lost_with_gap={} "
            "lost_without_gap={} duplicates={} reordered={}\n",
            series.label(), run.load.rate, go_quote(member.member), member.responded,
            member.lost_with_gap, member.lost_without_gap, member.duplicates, member.reordered);
      }
    }
    if (series.budget_spent) limits.emplace("budget", limit_text({"budget", ""}));
    if (!series.refusal.empty()) {
      const bool size_limit = !series.load.gossip.empty() && series.refusal.contains("exceeds");
      notes += fmt::format(
          "agent refused an event: {} error={}{}\n", series.label(), go_quote(series.refusal),
          size_limit
              ? "; raise user_event_size_limit in a -config-file, up to the size of a datagram"
              : "");
    }
    if (all.searched) {
      notes += fmt::format("highest sustained rate: {} rate={} limit={}\n", series.label(),
                           sustained_rate(series),
                           first_limit(series).value_or(BenchLimit{"none", ""}).kind);
    }
  }
  for (const auto& [kind, text] : limits) notes += fmt::format("limit {}: {}\n", kind, text);
  if (!all.stopped.empty()) notes += "stopped: " + printable(all.stopped) + "\n";
  return fmt::format("clock uncertainty: {:.2f} ms\n{}", bench_ms(uncertainty), notes);
}

}  // namespace

std::string BenchSeries::label() const {
  return fmt::format("mode={} size={} senders={}", mode(), load.payload_bytes, senders);
}

void print_comparison(const BenchComparison& all, const Console& console) {
  console.out << comparison_title(all) << "; copies and bytes are per event and receiver\n\n";
  Columns columns;
  for (const Row& row : comparison_rows(all)) columns.add(row);
  columns.print(console.out, console.colored);
  console.out << "\n\n" << comparison_notes(all);
}

nlohmann::ordered_json comparison_json(const BenchComparison& all) {
  using Value = nlohmann::ordered_json;
  Value shown{{"members", all.members}, {"stopped", all.stopped}};
  for (const BenchSeries& series : all.series) {
    Value summary{
        {"mode", series.mode()}, {"size", series.load.payload_bytes}, {"senders", series.senders}};
    for (const BenchResult& run : series.runs) {
      Value entry = summary;
      entry.update(Value{{"rate", run.load.rate},
                         {"offered", run.offered},
                         {"accepted", run.accepted},
                         {"held_back", run.held_back},
                         {"refused", run.refused},
                         {"throughput", run.throughput},
                         {"coverage", run.coverage},
                         {"copies", run.copies ? Value(*run.copies) : Value()},
                         {"bytes", run.bytes ? Value(*run.bytes) : Value()},
                         {"limit", limit_json(run.limit)}});
      add_delivery_json(entry, run.total);
      for (const BenchDelivery& member : run.members) {
        Value sampled{{"member", member.member}};
        add_delivery_json(sampled, member);
        entry["sample"].push_back(std::move(sampled));
      }
      shown["runs"].push_back(std::move(entry));
    }
    summary["sustained_rate"] = sustained_rate(series);
    summary["limit"] = limit_json(first_limit(series));
    summary["refusal"] = series.refusal;
    shown["series"].push_back(std::move(summary));
  }
  return shown;
}

std::string comparison_html(const BenchComparison& all) {
  HtmlReport page{.title = "starling bench: " + comparison_title(all),
                  .table = comparison_rows(all),
                  .notes = comparison_notes(all)};
  std::map<std::string, std::size_t> colors;
  for (const BenchSeries& series : all.series) {
    const std::size_t color = colors.emplace(series.mode(), colors.size()).first->second;
    for (const BenchResult& run : series.runs) {
      if (run.accepted == 0 || (all.searched && run.load.rate != sustained_rate(series))) continue;
      const std::string title = fmt::format(
          "{} bytes, {} sending, {}", grouped(run.load.payload_bytes), series.senders,
          all.searched ? "highest sustained rate" : grouped(run.load.rate) + " events/s");
      auto section = std::ranges::find(page.sections, title, &HtmlReport::Section::title);
      if (section == page.sections.end()) {
        section =
            page.sections.insert(section, {title,
                                           {{"Events per second: delivered, and offered (pale)"},
                                            {"Latency in ms: p50, and p99 (pale)"},
                                            {"Copies per event and receiver"},
                                            {"Coverage"}}});
      }
      auto chart = section->charts.begin();
      const auto add = [&](std::string text, double value, double outer) {
        chart++->bars.push_back({series.mode(), std::move(text), value, outer, color});
      };
      const double p50 = bench_ms(run.total.latency.p50), p99 = bench_ms(run.total.latency.p99);
      add(rounded_text(run.throughput) + (run.limit ? " (" + run.limit->kind + ")" : ""),
          run.throughput, static_cast<double>(run.load.rate));
      add(decimal_text(p50) + " / " + decimal_text(p99), p50, p99);
      add(decimal_text(run.copies), run.copies.value_or(0), 0);
      add(reached_text(1 - run.coverage), run.coverage, 1);
    }
  }
  return to_html(page);
}

}  // namespace starling::agent::cli
