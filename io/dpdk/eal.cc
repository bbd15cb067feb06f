#include "io/dpdk/eal.h"

#include <pthread.h>
#include <rte_eal.h>
#include <rte_errno.h>
#include <rte_log.h>
#include <sched.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <optional>

#include "io/errno_text.h"
#include "io/file.h"

namespace starling::io {

namespace {

// With huge pages, EAL allocates this much at startup and more on demand.
std::uint64_t huge_mib(std::uint32_t shards) {
  return 32 + 32 * std::uint64_t{shards};
}

// With ordinary pages, the size is final, and an mbuf takes a whole page. The queues are not known
// yet, so this allows for the 16 of net_af_packet and a TAP device. Untouched pages cost no memory.
std::uint64_t ordinary_mib(std::uint32_t shards) {
  return 256 + 64 * std::uint64_t{shards};
}

// Returns true for each --proc-type other than "primary". A secondary process waits for its primary
// without a timeout.
bool may_be_secondary(const std::vector<std::string>& arguments) {
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    if (!arguments[i].starts_with("--proc")) continue;  // EAL accepts abbreviations
    const bool separate = !arguments[i].contains('=') && i + 1 < arguments.size();
    if (!arguments[separate ? i + 1 : i].ends_with("primary")) return true;
  }
  return false;
}

bool names(const std::string& argument, std::string_view option) {
  return argument == option ||
         (argument.starts_with(option) && (argument[option.size()] == '=' || option.size() == 2));
}

bool any_names(const std::vector<std::string>& arguments,
               std::initializer_list<std::string_view> options) {
  return std::ranges::any_of(arguments, [&](const std::string& argument) {
    return std::ranges::any_of(options, [&](std::string_view o) { return names(argument, o); });
  });
}

// Returns the total of free huge pages of all sizes, in MiB.
std::uint64_t free_huge_mib() {
  std::uint64_t kib = 0;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator("/sys/kernel/mm/hugepages", error)) {
    const std::string name = entry.path().filename();  // hugepages-2048kB
    std::uint64_t free = 0;
    std::ifstream(entry.path() / "free_hugepages") >> free;
    if (name.starts_with("hugepages-")) {
      kib +=
          free * std::strtoull(name.c_str() + std::string_view("hugepages-").size(), nullptr, 10);
    }
  }
  return kib / 1024;
}

std::string first_core() {
  cpu_set_t allowed;
  CPU_ZERO(&allowed);
  ::sched_getaffinity(0, sizeof allowed, &allowed);
  for (unsigned core = 0; core < CPU_SETSIZE; ++core) {
    if (CPU_ISSET(core, &allowed)) return std::to_string(core);
  }
  return "0";
}

// Restores the thread's CPU affinity on destruction, because EAL pins the thread that starts it.
class AffinityGuard {
 public:
  AffinityGuard() { ::pthread_getaffinity_np(::pthread_self(), sizeof cores_, &cores_); }
  ~AffinityGuard() { ::pthread_setaffinity_np(::pthread_self(), sizeof cores_, &cores_); }
  AffinityGuard(const AffinityGuard&) = delete;
  AffinityGuard& operator=(const AffinityGuard&) = delete;

 private:
  cpu_set_t cores_{};
};

// Captures stdout and stderr during its lifetime. EAL, its drivers and its option parser print
// errors directly to stderr, and a help page to stdout.
class CapturedOutput {
 public:
  CapturedOutput() {
    std::fflush(nullptr);
    for (std::size_t i = 0; i < kept_.size(); ++i) {
      const int stream = static_cast<int>(i) + STDOUT_FILENO;
      caught_[i] = File(::memfd_create("eal", MFD_CLOEXEC));
      kept_[i] = File(::dup(stream));
      if (caught_[i].open() && kept_[i].open()) ::dup2(caught_[i].descriptor(), stream);
    }
  }
  ~CapturedOutput() { restore(); }
  CapturedOutput(const CapturedOutput&) = delete;
  CapturedOutput& operator=(const CapturedOutput&) = delete;

  // Ends the capture and returns the text written to stderr.
  std::string text() {
    restore();
    constexpr std::size_t bytes_max = 65'536;  // enough for several lines per device
    std::string text(bytes_max, '\0');
    const ssize_t got = ::pread(caught_[1].descriptor(), text.data(), text.size(), 0);
    text.resize(got > 0 ? static_cast<std::size_t>(got) : 0);
    return text;
  }

 private:
  void restore() {
    std::fflush(nullptr);
    for (std::size_t i = 0; i < kept_.size(); ++i) {
      if (kept_[i].open()) ::dup2(kept_[i].descriptor(), static_cast<int>(i) + STDOUT_FILENO);
      kept_[i].close();
    }
  }
  std::array<File, 2> caught_, kept_;
};

// Returns true if a line of DPDK's log needs no action.
bool is_harmless(std::string_view line) {
  constexpr auto phrases = std::to_array<std::string_view>(
      {// Progress.
       "Detected ", "Multi-process socket", "Selected IOVA", "Static memory layout", "No available",
       "VFIO support initialized", "Physical addresses are unavailable", "Probe PCI",
       "Using IOMMU type", "Ignore mapping IO port",
       // The transport needs no hugetlbfs, secondary processes, interrupts or TAP flow rules.
       "no mounted hugetlbfs", "req to secondary", "MSI-X interrupts", "qdisc",
       "Disabling rte flow"});
  return std::ranges::any_of(phrases, [&](std::string_view each) { return line.contains(each); });
}

// Removes the harmless lines from DPDK's further log. DPDK flushes each message.
void filter_log() {
  cookie_io_functions_t functions{};
  functions.write = [](void* cookie, const char* text, std::size_t bytes) {
    auto* const log = static_cast<std::FILE*>(cookie);
    if (!is_harmless({text, bytes})) std::fwrite(text, 1, bytes, log);
    std::fflush(log);
    return static_cast<ssize_t>(bytes);
  };
  rte_openlog_stream(::fopencookie(rte_log_get_stream(), "w", functions));
}

struct Started {
  std::string arguments;
  EalStart start;
};
std::optional<Started>& started() {
  static std::optional<Started> started;
  return started;
}

}  // namespace

std::expected<std::vector<std::string>, std::string> split_arguments(std::string_view text) {
  std::vector<std::string> words;
  std::optional<std::string> word;
  char quote = '\0';
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const bool is_space = c == ' ' || c == '\t' || c == '\n';
    if (quote == '\0' && is_space) {
      if (word) words.push_back(std::move(*word));
      word.reset();
      continue;
    }
    if (!word) word.emplace();
    if (c == quote) {
      quote = '\0';
    } else if (quote == '\0' && (c == '\'' || c == '"')) {
      quote = c;
    } else if (c == '\\' && quote != '\'') {
      if (i + 1 == text.size()) return std::unexpected("trailing backslash");
      const char next = text[i + 1];
      const bool escapes = quote == '\0' || next == '"' || next == '\\';
      if (escapes) ++i;
      word->push_back(escapes ? next : c);
    } else {
      word->push_back(c);
    }
  }
  if (quote != '\0') return std::unexpected("missing closing " + std::string(1, quote));
  if (word) words.push_back(std::move(*word));
  return words;
}

std::vector<std::string> eal_arguments(const std::vector<std::string>& user_arguments,
                                       bool huge_pages, std::uint32_t shards) {
  std::vector<std::string> all{"starling"};
  const auto unless = [&](std::initializer_list<std::string_view> decided,
                          std::initializer_list<std::string> defaults) {
    if (!any_names(user_arguments, decided)) all.insert(all.end(), defaults);
  };
  const bool ordinary = any_names(user_arguments, {"--no-huge"}) ||
                        (!huge_pages && !any_names(user_arguments, {"--in-memory", "--legacy-mem",
                                                                    "--socket-mem", "--huge-dir"}));
  if (ordinary) {
    unless({"--no-huge"}, {"--no-huge"});
    unless({"--no-shconf"}, {"--no-shconf"});
  } else {
    unless({"--in-memory", "--huge-dir", "--file-prefix", "--proc-type", "--legacy-mem"},
           {"--in-memory"});
  }
  unless({"-a", "--allow", "-b", "--block", "--no-pci"}, {"--no-pci"});
  unless({"-m", "--socket-mem"},
         {"-m", std::to_string(ordinary ? ordinary_mib(shards) : huge_mib(shards))});
  unless({"--telemetry", "--no-telemetry"}, {"--no-telemetry"});
  unless({"-l", "-c", "--lcores", "-s", "-S"}, {"-l", first_core()});
  all.insert(all.end(), user_arguments.begin(), user_arguments.end());
  return all;
}

std::string eal_failure(std::string_view printed) {
  std::string failure;
  while (!printed.empty()) {
    const std::size_t end = std::min(printed.find('\n'), printed.size());
    std::string_view line = printed.substr(0, end);
    printed.remove_prefix(std::min(end + 1, printed.size()));
    if (const std::size_t colon = line.find(": "); colon != std::string_view::npos) {
      const std::string_view prefix = line.substr(0, colon);
      if (prefix == "EAL" || prefix == "starling") line.remove_prefix(colon + 2);
    }
    while (!line.empty() && (line.back() == ' ' || line.back() == '\r')) line.remove_suffix(1);
    if (line.empty() || is_harmless(line) || failure.find(line) != std::string::npos) continue;
    if (!failure.empty()) failure += "; ";
    failure += line;
  }
  return failure;
}

std::expected<EalStart, std::string> start_eal(std::string_view arguments, std::uint32_t shards) {
  if (started()) {
    if (started()->arguments == arguments) return started()->start;
    return std::unexpected("DPDK is already running with different arguments: " +
                           started()->arguments);
  }
  const auto user_arguments = split_arguments(arguments);
  if (!user_arguments) return std::unexpected("DPDK arguments: " + user_arguments.error());
  if (may_be_secondary(*user_arguments)) {
    return std::unexpected(
        "DPDK arguments: only --proc-type=primary is supported, because a secondary process cannot "
        "configure a device");
  }
  const std::vector<std::string> words =
      eal_arguments(*user_arguments, free_huge_mib() >= huge_mib(shards), shards);
  // EAL reorders argv and keeps some of the pointers, so the strings must stay alive.
  static std::vector<std::string> kept;
  kept = words;
  std::vector<char*> pointers;
  for (std::string& word : kept) pointers.push_back(word.data());
  pointers.push_back(nullptr);

  const AffinityGuard affinity;
  CapturedOutput output;
  const int result = rte_eal_init(static_cast<int>(kept.size()), pointers.data());
  const int error_number = rte_errno;
  const std::string printed = output.text();
  if (result < 0) {
    std::string line;
    for (std::size_t i = 1; i < words.size(); ++i) line += (i > 1 ? " " : "") + words[i];
    const std::string failure = eal_failure(printed);
    return std::unexpected("start DPDK with \"" + line +
                           "\": " + (failure.empty() ? errno_text(error_number) : failure));
  }
  filter_log();
  started() = {std::string(arguments),
               {.huge_pages = !any_names(words, {"--no-huge"}),
                .pci = !any_names(words, {"--no-pci"}),
                .warnings = eal_failure(printed)}};
  return started()->start;
}

}  // namespace starling::io
