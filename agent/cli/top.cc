#include <algorithm>
#include <chrono>
#include <future>
#include <iostream>
#include <mutex>
#include <thread>

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <termios.h>
#include <unistd.h>

#include "agent/cli/command.h"
#include "agent/cli/interrupt.h"
#include "agent/cli/top_view.h"
#include "node/member/base/durations.h"

namespace starling::agent::cli {
namespace {

constexpr Duration interval_min = std::chrono::milliseconds(50);
constexpr Duration interval_max = std::chrono::hours(24);
constexpr Duration first_interval_max = std::chrono::seconds(1);

struct TopFlags {
  RpcFlags rpc;
  FormatFlag format;
  Duration interval = std::chrono::seconds(1);
  std::optional<int> count;
  FlagSet flags() {
    FlagSet set;
    set.text({"format", "text|json",
              "Output format. 'text' prints a screen or lines; 'json' prints one object per line."},
             format.format);
    set.custom({"interval", "1s", "Time between samples, at least 50ms."},
               [this](std::string_view text) -> std::optional<std::string> {
                 const auto parsed = parse_duration(text);
                 if (!parsed) return "parse error";
                 if (*parsed < interval_min || *parsed > interval_max) return "out of range";
                 interval = *parsed;
                 return std::nullopt;
               });
    set.integer({"count", "N", "Exit after N samples. By default, run until interrupted."}, count);
    rpc.define(set);
    return set;
  }
};

Help top_help() {
  TopFlags options;
  return help_text(
      "top [options]",
      "  Shows live cluster statistics from one agent: members by status, probes,\n"
      "  packets, traffic, queues, digest syncs, current suspicions and the agent's\n"
      "  degraded paths. On a terminal the screen is refreshed in place; otherwise\n"
      "  each sample prints one line. Rates cover the time since the previous sample.\n"
      "  The first sample appears after one interval, or one second if that is less.\n"
      "\n"
      "  With cells, it also shows the unreachable cells and the totals of the fleet\n"
      "  and its zones, updated every 3 seconds. The rest describes the agent's cell.\n",
      options.flags());
}

// Switches to the terminal's alternate screen and hides the cursor. Keys arrive without Enter.
// The destructor restores the terminal.
class AlternateScreen {
 public:
  AlternateScreen(std::ostream& out, bool colored) : out_(out), colored_(colored) {
    out_ << "\x1b[?1049h\x1b[?25l\x1b[2J";
    if (termios mode{}; tcgetattr(STDIN_FILENO, &mode) == 0) {
      saved_ = mode;
      mode.c_lflag &= ~tcflag_t{ICANON | ECHO};
      tcsetattr(STDIN_FILENO, TCSANOW, &mode);
    }
  }
  ~AlternateScreen() {
    if (saved_) tcsetattr(STDIN_FILENO, TCSANOW, &*saved_);
    out_ << "\x1b[?1049l\x1b[?25h" << std::flush;
  }
  AlternateScreen(const AlternateScreen&) = delete;
  AlternateScreen& operator=(const AlternateScreen&) = delete;

  void show(const TopStats& top) {
    winsize window{};
    TopSize size;
    if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0) {
      size = {.columns = window.ws_col, .rows = window.ws_row};
    }
    const std::vector<std::string> lines = top_frame(top, size, colored_);
    std::string page = "\x1b[H";
    for (std::size_t i = 0; i < lines.size(); ++i) {
      page += lines[i] + "\x1b[K";
      if (i + 1 < lines.size()) page += "\r\n";
    }
    // A single write, so that the terminal never shows a partial frame.
    out_ << page << "\x1b[J" << std::flush;
  }

  // Waits for `time`. Returns true after an interrupt or the key q. Another key only ends the wait.
  bool quits(const InterruptDescriptor& interrupt, std::chrono::milliseconds time) const {
    std::array<pollfd, 2> inputs{
        {{interrupt.descriptor(), POLLIN, 0}, {saved_ ? STDIN_FILENO : -1, POLLIN, 0}}};
    poll(inputs.data(), inputs.size(),
         static_cast<int>(std::min<std::int64_t>(time.count(), INT32_MAX)));
    char key = 0;
    return interrupt.interrupted() ||
           (inputs[1].revents != 0 && (::read(STDIN_FILENO, &key, 1) != 1 || key == 'q'));
  }

 private:
  std::optional<termios> saved_;
  std::ostream& out_;
  bool colored_;
};

// Polls the list of cells on its own thread and connection, because a request can take seconds.
class CellPoller {
 public:
  explicit CellPoller(RpcClient client) : client_(std::move(client)) {}
  ~CellPoller() {
    stop_.set_value();
    shutdown(client_.socket(), SHUT_RDWR);  // ends a pending request
    thread_.join();
  }

  // Returns nullopt before the first response.
  std::optional<std::expected<CellsResponse, std::string>> latest() {
    const std::lock_guard lock(mutex_);
    return latest_;
  }

 private:
  void run(std::future<void> stopped) {
    do {
      auto cells = client_.call(CellsRequest{});
      const std::lock_guard lock(mutex_);
      latest_.emplace(std::move(cells));
    } while (stopped.wait_for(std::chrono::seconds(3)) == std::future_status::timeout);
  }

  RpcClient client_;
  std::mutex mutex_;
  std::optional<std::expected<CellsResponse, std::string>> latest_;  // guarded by mutex_
  std::promise<void> stop_;
  std::thread thread_{&CellPoller::run, this, stop_.get_future()};
};

int run_top(std::span<const std::string> arguments, Console& console) {
  TopFlags options;
  FlagSet flags = options.flags();
  const auto positional = parse_flags(flags, arguments, top_help(), console);
  if (!positional) return positional.error();
  if (options.count && *options.count < 1) {
    return console.fail("-count must be at least 1");
  }
  std::optional<RpcClient> client = connect(options.rpc, console);
  if (!client) return 1;

  using Clock = std::chrono::steady_clock;
  const bool lines = options.format.json() || &console.out != &std::cout || isatty(1) != 1;
  const InterruptDescriptor interrupt;
  client->interrupt_by(interrupt.descriptor());
  std::optional<AlternateScreen> page;
  const bool json = options.format.json();
  std::optional<CellPoller> cells;
  const auto show = [&](TopStats top) {
    if (cells) top.cell.fleet = cells->latest();
    if (json) {
      print_json(console.out, top_json(top));
    } else if (lines) {
      console.out << top_line(top) << "\n" << std::flush;
    } else {
      if (!page) page.emplace(console.out, console.colored);
      page->show(top);
    }
  };
  std::optional<Stats> before;
  Clock::time_point previous_sampled_at{};
  // Sample 0 is only the baseline for the first rates.
  for (int sample = 0;; ++sample) {
    const Clock::time_point sampled_at = Clock::now();
    auto stats = client->stats();
    if (!stats && interrupt.interrupted()) return 0;
    if (!stats) {
      page.reset();
      return console.fail("Error querying agent: " + stats.error());
    }
    if (sample == 0 && (*stats)["starling"].contains("cell")) {
      std::optional<RpcClient> second = connect(options.rpc, console);
      if (!second) return 1;
      cells.emplace(std::move(*second));
    }
    if (before) {
      TopStats top = top_stats(json ? *stats : printable_stats(*stats), before,
                               sampled_at - previous_sampled_at);
      // An agent without the command would close the connection.
      if ((*stats)["starling"].contains("incidents")) {
        if (auto report = client->call(IncidentsRequest{})) top.report = std::move(*report);
      }
      show(std::move(top));
    }
    if (options.count && sample >= *options.count) return 0;
    before = std::move(*stats);
    previous_sampled_at = sampled_at;
    const Duration interval =
        sample == 0 ? std::min(options.interval, first_interval_max) : options.interval;
    const Duration left = std::max<Duration>(interval - (Clock::now() - sampled_at), Duration{});
    const auto pause = std::chrono::ceil<std::chrono::milliseconds>(left);
    if (page ? page->quits(interrupt, pause) : interrupt.wait(pause)) return 0;
  }
}

}  // namespace

Command top_command() {
  return {"top", "Show live cluster and engine statistics", top_help(), run_top};
}

}  // namespace starling::agent::cli
