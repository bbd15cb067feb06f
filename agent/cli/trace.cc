#include <algorithm>
#include <chrono>
#include <cmath>
#include <map>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "agent/base/humanize.h"
#include "agent/cli/columns.h"
#include "agent/cli/command.h"
#include "node/member/base/go_text.h"

namespace starling::agent::cli {
namespace {

constexpr int trace_sample_max = 250;  // the engine's limit
// maximum number of members without a record that are listed by name
constexpr std::size_t unaware_shown_max = 8;

struct TraceFlags {
  RpcFlags rpc;
  FormatFlag format;
  int sample = 200;
  FlagSet flags() {
    FlagSet set;
    set.integer({"sample", "200", "Number of random members to query, at most 250."}, sample);
    format.define(set);
    rpc.define(set);
    return set;
  }
};

Help trace_help() {
  TraceFlags options;
  return help_text("trace [options] [event]",
                   "  Queries a sample of members for how the newest event with this name reached\n"
                   "  them: the latency, the path and the number of messages. Serf agents cannot\n"
                   "  be traced. A member has no record of the event if it joined or restarted\n"
                   "  later, or if newer events have displaced the record. Without a name, lists\n"
                   "  the recent events that this agent has seen. In a fleet, the sample is from\n"
                   "  the agent's cell.\n",
                   options.flags());
}

std::chrono::microseconds age_of(const MemberDelivery& delivery_report) {
  return std::chrono::microseconds(delivery_report.age_us);
}

// Sum and maximum of one counter over the sampled members.
struct Count {
  std::uint64_t sum = 0, maximum = 0;
  void add(std::uint64_t number) {
    sum += number;
    maximum = std::max(maximum, number);
  }
  std::string text(std::size_t members) const {
    const double mean =
        static_cast<double>(sum) / static_cast<double>(std::max<std::size_t>(members, 1));
    return fmt::format("mean {:.{}f}, max {}", mean, mean < 9.95 ? 2 : 1, maximum);
  }
};

// Aggregates the delivery reports of one event.
class Summary {
 public:
  explicit Summary(const EventTrace& trace) : trace_(trace), event_(trace.events.front()) {
    add(event_.own);
    for (const MemberDelivery& delivery_report : trace.reports) add(delivery_report);
    std::ranges::sort(ages_, std::greater{});
  }

  void print(std::ostream& out) const {
    out << fmt::format("event {}, time {}, {} bytes, {}, ", printable(event_.name), event_.time,
                       event_.payload_bytes, printable(event_.gossip));
    if (sender_ != nullptr) {
      out << "sent " << time_text(age_of(*sender_)) << " ago by " << named(*sender_) << "\n";
    } else {
      out << "seen first " << time_text(ages_.empty() ? Duration{} : ages_.front()) << " ago\n";
    }
    const std::size_t silent =
        trace_.asked - std::min<std::size_t>(trace_.asked, trace_.reports.size());
    out << fmt::format("queried {} of {} members: {} received it", grouped(trace_.asked + 1),
                       grouped(trace_.members), grouped(received_));
    if (!unaware_.empty()) out << ", " << grouped(unaware_.size()) << " with no record";
    if (silent > 0) out << ", " << grouped(silent) << " did not respond";
    out << "\n";
    if (!unaware_.empty()) {
      const std::size_t shown = std::min(unaware_.size(), unaware_shown_max);
      out << fmt::format(
          "no record        {}{} (joined later, or record expired)\n",
          fmt::join(unaware_.begin(), unaware_.begin() + static_cast<std::ptrdiff_t>(shown), ", "),
          shown < unaware_.size() ? ", ..." : "");
    }
    if (ages_.empty()) return;
    out << fmt::format("\nlatency          p50 {}   p90 {}   p99 {}   max {}   (uncertainty {})\n",
                       after(0.5), after(0.9), after(0.99), after(1), time_text(uncertainty_));
    std::vector<std::string> sources;
    for (const auto& [way, count] : sources_)
      sources.push_back(fmt::format("{}: {}", way, grouped(count)));
    out << fmt::format("received via     {}\n", fmt::join(sources, ", "));
    out << "hops             " << hops_.text(ages_.size()) << "\n";
    out << "copies received  " << copies_.text(ages_.size()) << "\n";
    out << "ids received     " << ids_.text(ages_.size()) << "\n";
    out << "pushed           " << sent_.text(received_) << "\n";
    out << "sent on request  " << served_.text(received_) << "\n";
  }

 private:
  void add(const MemberDelivery& delivery_report) {
    if (!delivery_report.received) return unaware_.push_back(named(delivery_report));
    ++received_;
    sent_.add(delivery_report.sent);
    served_.add(delivery_report.served);
    uncertainty_ = std::max(uncertainty_, std::chrono::microseconds(delivery_report.within_us));
    if (delivery_report.source == "sent") {
      sender_ = &delivery_report;
      return;
    }
    ages_.push_back(age_of(delivery_report));
    ++sources_[printable(delivery_report.source)];
    hops_.add(delivery_report.hops);
    copies_.add(delivery_report.copies);
    ids_.add(delivery_report.ids);
  }
  static std::string named(const MemberDelivery& delivery_report) {
    return delivery_report.member.empty() ? "?" : printable(delivery_report.member);
  }
  // Returns the time until the fraction `share` (0 to 1) of the sampled receivers had the event. It
  // is measured from the send, or from the first receipt if the sender was not sampled.
  std::string after(double share) const {
    const auto rank =
        static_cast<std::size_t>(std::ceil(share * static_cast<double>(ages_.size())));
    const auto begin = sender_ != nullptr ? age_of(*sender_) : ages_.front();
    const auto took = begin - ages_[std::max<std::size_t>(rank, 1) - 1];
    return time_text(std::max(took, std::chrono::microseconds::zero()));
  }

  const EventTrace& trace_;
  const TracedEvent& event_;
  const MemberDelivery* sender_ = nullptr;  // null if the sender was not sampled
  // time since each receiver got the event, longest first
  std::vector<std::chrono::microseconds> ages_;
  std::vector<std::string> unaware_;
  std::map<std::string, std::size_t> sources_;
  Count hops_, copies_, ids_, sent_, served_;
  std::size_t received_ = 0;
  std::chrono::microseconds uncertainty_{};
};

void print_recent(const EventTrace& trace, const Console& console) {
  Columns columns;
  for (const TracedEvent& event : trace.events) {
    columns.add({{event.name},
                 {fmt::format("time {}", event.time)},
                 {fmt::format("{} bytes", event.payload_bytes)},
                 {event.gossip},
                 {time_text(age_of(event.own)) + " ago"},
                 {event.own.source},
                 {fmt::format("copies {}", event.own.copies)},
                 {fmt::format("ids {}", event.own.ids)}});
  }
  if (trace.events.empty()) {
    console.out << "no recent events\n";
  } else {
    columns.print(console.out, console.colored);
    console.out << "\n";
  }
}

nlohmann::ordered_json report_json(const MemberDelivery& delivery_report) {
  nlohmann::ordered_json shown{{"member", delivery_report.member},
                               {"received", delivery_report.received}};
  if (!delivery_report.received) return shown;
  shown.update({{"age_us", delivery_report.age_us},
                {"uncertainty_us", delivery_report.within_us},
                {"source", delivery_report.source},
                {"hops", delivery_report.hops},
                {"copies", delivery_report.copies},
                {"ids", delivery_report.ids},
                {"sent", delivery_report.sent},
                {"served", delivery_report.served}});
  return shown;
}

nlohmann::ordered_json trace_json(const EventTrace& trace) {
  nlohmann::ordered_json shown{{"events", nlohmann::ordered_json::array()},
                               {"members", trace.members},
                               {"asked", trace.asked},
                               {"reports", nlohmann::ordered_json::array()}};
  for (const TracedEvent& event : trace.events) {
    shown["events"].push_back({{"name", event.name},
                               {"time", event.time},
                               {"bytes", event.payload_bytes},
                               {"gossip", event.gossip},
                               {"local", report_json(event.own)}});
  }
  for (const MemberDelivery& delivery_report : trace.reports)
    shown["reports"].push_back(report_json(delivery_report));
  return shown;
}

int run_trace(std::span<const std::string> arguments, Console& console) {
  TraceFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, trace_help(), console);
  if (!positional) return positional.error();
  if (positional->size() > 1) return refuse("Only one event can be named.", trace_help(), console);
  if (options.sample < 1 || options.sample > trace_sample_max) {
    return refuse("-sample must be between 1 and 250.", trace_help(), console);
  }
  const std::string name = positional->empty() ? "" : positional->front();
  const auto trace = call_agent(
      options.rpc, console, "Error tracing the event",
      TraceEventRequest{.name = name, .sample = static_cast<std::uint64_t>(options.sample)});
  if (!trace) return 1;
  if (options.format.json()) {
    print_json(console.out, trace_json(*trace));
  } else if (name.empty() || trace->events.empty()) {
    print_recent(*trace, console);
  } else {
    Summary(*trace).print(console.out);
  }
  return 0;
}

}  // namespace

Command trace_command() {
  return {"trace", "Show how an event reached the members", trace_help(), run_trace};
}

}  // namespace starling::agent::cli
