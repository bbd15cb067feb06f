#include "sim/command_line.h"

#include <charconv>

#include "core/node/node_view.h"

namespace starling::sim {

namespace {

template <class Number>
std::optional<Number> number_from(std::string_view text) {
  Number value{};
  const char* const end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, value);
  if (error != std::errc{} || stop != end || text.empty()) return std::nullopt;
  return value;
}

// Reads "a,b,c".
bool read_kinds(std::string_view text, FaultMask& mask) {
  while (!text.empty()) {
    const std::size_t comma = text.find(',');
    const std::optional<FaultKind> kind = fault_kind_from(text.substr(0, comma));
    if (!kind) return false;
    mask.set(static_cast<std::size_t>(*kind));
    if (comma == std::string_view::npos) break;
    text.remove_prefix(comma + 1);
  }
  return true;
}

}  // namespace

std::string_view usage() {
  return "starling_sim SEED                 a readable trace of one seed\n"
         "starling_sim --seeds N            N seeds in a row (0: until stopped); fails with the\n"
         "                                  first seed that breaks a rule\n"
         "starling_sim --reduce SEED        which kinds of fault a failing seed needs\n"
         "starling_sim --detect             when do nodes know of a death; raw samples as JSON\n"
         "starling_sim --disseminate        when do nodes have an update; raw samples as JSON\n"
         "starling_sim --weak-links         what is shown of members that are half there: 2 of\n"
         "                                  128, always one shard; exit status as for --stalls\n"
         "starling_sim --stalls             who is taken for dead while some members are "
         "overloaded:\n"
         "                                  Lifeguard's experiment, 80 clusters of 128; exit "
         "status\n"
         "                                  1 when a healthy member is, at a healthy one\n"
         "\n"
         "  --first SEED        the first seed of --seeds, or of the repetitions (1)\n"
         "  --without A,B       leave kinds of fault out: loss duplicate reorder corrupt one_way\n"
         "                      partition crash power_loss pause stall slow_streams stream_loss\n"
         "                      leave set_meta user_event force_leave query move host\n"
         "                      rotate_keys claim odd_message slow_owner\n"
         "  --everything        every feature and every kind of fault in each seed\n"
         "  --nodes N           instead of what the seed draws; for measurements 64\n"
         "  --quiet             no line per seed\n"
         "  --demand-all        fail when a kind of fault or behaviour was never seen\n"
         "  --repeat R          repetitions of a measurement (20)\n"
         "  --shards L           shards of every node (1)\n"
         "  --victims V         nodes that die at once in --detect (1)\n"
         "  --within TIME       the detection time of all nodes, for measurements\n"
         "  --loss PERCENT      of datagrams, in --detect\n"
         "  --dark              in --detect whole machines die, not processes\n"
         "  --profile P         lan, wan or local, for measurements (lan)\n"
         "  --json FILE         where a measurement goes (standard output)\n";
}

std::expected<CommandLine, std::string> read_command_line(
    std::span<const std::string_view> arguments) {
  using Task = CommandLine::Task;
  CommandLine line;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view argument = arguments[i];
    if (argument == "--help" || argument == "-h") return CommandLine{};
    if (argument == "--quiet") {
      line.quiet = true;
      continue;
    }
    if (argument == "--everything") {
      line.run.everything = true;
      continue;
    }
    if (argument == "--demand-all") {
      line.demand_all = true;
      continue;
    }
    if (argument == "--detect" || argument == "--disseminate") {
      line.task = argument == "--detect" ? Task::detect : Task::disseminate;
      continue;
    }
    if (argument == "--dark") {
      line.probe.dark = true;
      continue;
    }
    if (argument == "--stalls") {
      line.task = Task::stalls;
      continue;
    }
    if (argument == "--weak-links") {
      line.task = Task::weak_links;
      continue;
    }
    if (!argument.starts_with("-")) {
      const auto seed = number_from<std::uint64_t>(argument);
      if (!seed) return std::unexpected("not a seed: " + std::string(argument));
      line.task = Task::trace;
      line.seed = *seed;
      continue;
    }
    if (i + 1 == arguments.size()) {
      return std::unexpected(std::string(argument) + " needs a value, or is unknown");
    }
    const std::string_view value = arguments[++i];
    const auto number = number_from<std::uint64_t>(value);
    const bool wants_number = argument != "--without" && argument != "--profile" &&
                              argument != "--json" && argument != "--within";
    if (wants_number && !number) {
      return std::unexpected(std::string(argument) + " is unknown, or needs a number");
    }
    if (argument == "--seeds") {
      line.task = Task::campaign;
      line.seeds = *number;
    } else if (argument == "--reduce") {
      line.task = Task::reduce;
      line.seed = *number;
    } else if (argument == "--first") {
      line.first_seed = line.probe.first_seed = line.stalls.seed = line.weak_links.seed = *number;
    } else if (argument == "--nodes") {
      if (*number < 2 || *number > nodes_max) return std::unexpected("--nodes: 2 to 4096");
      line.run.nodes = line.probe.nodes = line.stalls.nodes = line.weak_links.nodes = *number;
    } else if (argument == "--shards") {
      if (*number < 1 || *number > shards_max) return std::unexpected("--shards: 1 to 32");
      line.run.shards = line.probe.shards = line.stalls.shards =
          static_cast<std::uint32_t>(*number);
    } else if (argument == "--repeat") {
      line.probe.repeats = *number;
    } else if (argument == "--victims") {
      line.probe.victims = *number;
    } else if (argument == "--without") {
      if (!read_kinds(value, line.run.without)) {
        return std::unexpected("no such kind of fault: " + std::string(value));
      }
    } else if (argument == "--profile") {
      const std::optional<Profile> profile = profile_from(value);
      if (!profile) return std::unexpected("no such profile: " + std::string(value));
      line.probe.profile = *profile;
    } else if (argument == "--json") {
      line.json = value;
    } else if (argument == "--within") {
      const std::optional<DetectTime> within = detect_time_from(value);
      if (!within) return std::unexpected("no such time: " + std::string(value));
      line.probe.within = line.stalls.within = line.weak_links.within = *within;
    } else if (argument == "--loss") {
      if (*number > 99) return std::unexpected("--loss: 0 to 99");
      line.probe.loss = static_cast<double>(*number) / 100;
    } else {
      return std::unexpected("unknown option: " + std::string(argument));
    }
  }
  return line;
}

}  // namespace starling::sim
