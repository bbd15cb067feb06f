// Generates the cells of one zone for bench/directory/run.
//
//   directory_zone ZONE CELLS ROWS KEY BACKBONE_PORT...
//
// One engine hosts three bridges per cell, and joins the backbone at 127.0.0.1:BACKBONE_PORT. All
// bridges advertise a second engine, which serves the next cell's ROWS members on each new feed.
// A line "DIGIT SECONDS" on standard input changes the `version` tag of every member within that
// time. The program exits at the end of its input.
#include <unistd.h>

#include <cstdlib>
#include <deque>
#include <iostream>

#include <fmt/format.h>

#include "agent/base/random_seed.h"
#include "agent/host/engine_runner.h"
#include "agent/host/engine_settings.h"
#include "core/swim/versions.h"
#include "io/open.h"
#include "node/fleet/feed_server.h"
#include "node/fleet/topology.h"
#include "node/member/mirror/tag_text.h"

namespace starling::agent {
namespace {

struct ZoneOptions {
  unsigned zone = 0, cells = 0, rows = 0;
  std::string key;
  std::vector<std::uint16_t> backbone_ports;
};

[[noreturn]] void fail(std::string_view error) {
  std::cerr << "directory_zone: " << error << '\n';
  std::_Exit(1);
}

template <class T>
T must(std::expected<T, std::string> result) {
  if (!result) fail(result.error());
  return std::move(*result);
}

Endpoint loopback(std::uint16_t port) {
  return {IpAddress::v4(127, 0, 0, 1), port};
}

class Zone {
 public:
  explicit Zone(ZoneOptions options) : options_(std::move(options)) {}

  void run() {
    log_.open_gate();
    for (unsigned cell = 0; cell < options_.cells; ++cell) {
      cells_.emplace_back(options_.rows);
      for (unsigned row = 0; row < options_.rows; ++row) add_row(cell, row);
    }
    channels_.listen(fleet::ChannelKind::cell_feed, [this](auto channel) {
      if (servers_.size() == cells_.size()) fail("the directory has reopened a feed");
      MembersMirror& cell = cells_[servers_.size()];
      servers_
          .emplace_back(channels_.context(), cell,
                        [](const auto& row) { return fleet::FeedRow{row}; })
          .accept(std::move(channel), 1);
    });
    const auto backbone = start(backbone_members_, std::bind_front(&Zone::host_bridges, this));
    DirectDispatcher& direct = backbone->member().direct();
    direct.read({DirectMessageKind::backbone_ping}, [&direct](const ReplyTo& from, Bytes) {
      direct.reply(from, std::array{static_cast<std::byte>(DirectMessageKind::backbone_ack)});
    });
    for (const std::uint16_t port : options_.backbone_ports) {
      backbone->commands().send(commands::Join{.at = loopback(port)}, [](const events::Done& done) {
        if (done.result != CommandResult::ok) fail("failed to join the backbone");
      });
    }
    loop_.watch(STDIN_FILENO, POLLIN, [this](short) {
      int seconds = 0;
      if (!(std::cin >> version_ >> seconds)) return loop_.stop();
      change(EventLoop::now(), std::chrono::seconds(seconds), 0);
    });
    loop_.run();
  }

 private:
  // Starts an engine with the agent's default options, as modified by `adapt`.
  std::unique_ptr<EngineRunner> start(MembersMirror& members,
                                      const std::function<void(EngineOptions&)>& adapt) {
    Config config;
    config.node_name = config.cell = "feeds";
    config.encrypt_key = options_.key;
    const NamedFiles files;
    EngineOptions options = must(engine_options({.config = config, .files = files}));
    std::vector<std::unique_ptr<io::Transport>> transports;
    transports.push_back(must(io::open_transport({.bind = loopback(0),
                                                  .choice = io::TransportChoice::sockets,
                                                  .tx_buffer_bytes = options.tx_buffer_bytes(),
                                                  .streams_max = options.capacity.streams_max}))
                             .transport);
    options.advertise = transports.front()->bound();
    adapt(options);
    return must(EngineRunner::start(options, std::move(transports), {loop_, log_, members}));
  }

  std::string zone_name() const { return fmt::format("zone{}", options_.zone); }
  std::string cell_name(unsigned cell) const { return fmt::format("{}-{}", zone_name(), cell); }
  std::string member_name(unsigned cell, unsigned row) const {
    return fmt::format("prod-worker-zone{}-c{:04}-n{:05}", options_.zone, cell, row);
  }

  void host_bridges(EngineOptions& options) const {
    options.label = fleet::labels_of({}).backbone;
    options.swim.probe_interval = std::chrono::seconds(30);  // of each hosted member
    for (unsigned cell = 0; cell < options_.cells; ++cell) {
      for (unsigned row = 0; row < fleet::Topology::bridges_per_cell; ++row) {
        Tags tags{{fleet::cell_tag, cell_name(cell)},
                  {"zone", zone_name()},
                  {fleet::gossip_tag, encode_fields(feeds_->transport().bound())}};
        if (options.hosted.empty()) tags["detect"] = "5s";  // the others fail with their host
        options.hosted.push_back({member_name(cell, row), options.advertise,
                                  must(metadata_of(tags, options.versions.delegate_current))});
      }
    }
    options.capacity.hosted_max = static_cast<std::uint32_t>(options.hosted.size());
    options.name = options.hosted.front().name;
    options.meta = options.hosted.front().meta;
    options.hosted.erase(options.hosted.begin());
  }

  void add_row(unsigned cell, unsigned row) {
    const unsigned number = options_.zone << 22 | (cell * options_.rows + row);
    const auto octet = [number](int shift) { return static_cast<std::uint8_t>(number >> shift); };
    const std::string name = member_name(cell, row);
    Tags tags{{fleet::cell_tag, cell_name(cell)},
              {"zone", zone_name()},
              {"instance", fmt::format("i-{:016x}", hash_bytes(as_bytes(name), 0))},
              {"rack", fmt::format("r{:06}", number / 40)},
              {"role", row % 4 == 0 ? "frontend" : "backend"},
              {"svc.metrics", "9100"},
              {fmt::format("svc.app{}", row % 100), "8080"},
              {"version", std::string(1, version_)},
              {"image", ""}};
    constexpr std::size_t tag_bytes = 150;
    tags["image"].assign(tag_bytes - member::encode_tags(tags).size(), 'x');
    const std::string encoded = member::encode_tags(tags);
    const MemberView view{
        .name = name,
        .endpoint = {IpAddress::v4(127, octet(16), octet(8), octet(0)), 9},  // discards roll calls
        .status = MemberStatus::alive,
        .versions = {.abilities = ability_extensions},
        .tags = encoded};
    std::string meta;
    cells_[cell].apply(fleet::event_of(view, MemberEventKind::update, meta));
  }

  void change_row(MembersMirror& cell, unsigned row) {
    MembersMirror::Walk walk(row);
    cell.visit_more(walk, 1, [&](const MemberView& view) {
      std::string meta;
      const events::Member event = fleet::event_of(view, MemberEventKind::update, meta);
      meta[meta.find("version") + sizeof "version"] = version_;  // skips the value's length
      cell.apply(event);
    });
  }

  // Changes the rows from `next` on at an even rate, and alternates between the cells.
  void change(Instant started, Duration time, unsigned next) {
    const unsigned total = options_.cells * options_.rows;
    const unsigned end = std::min(total, next + 32'768);  // keepalives run between the batches
    for (const Instant now = EventLoop::now(); next < end && started + time / total * next <= now;
         ++next)
      change_row(cells_[next % options_.cells], next / options_.cells);
    if (next < total)
      loop_.after(std::chrono::milliseconds(1), [=, this] { change(started, time, next); });
  }

  const ZoneOptions options_;
  char version_ = '1';
  EventLoop loop_;
  Log log_{LogLevel::warn, [](std::string_view line) { std::cerr << line << '\n'; }};
  MembersMirror feed_members_, backbone_members_;
  // The ring holds a window of every feed, as the rings of separate bridges would.
  std::unique_ptr<EngineRunner> feeds_ = start(feed_members_, [](EngineOptions& options) {
    options.capacity.command_ring_bytes = 32u << 20;
  });
  fleet::Channels channels_{feeds_->member(), random_seed(), Path::ceiling_max};
  std::deque<MembersMirror> cells_;
  std::deque<fleet::FeedServer> servers_;
};

}  // namespace
}  // namespace starling::agent

int main(int count, char** arguments) {
  using namespace starling::agent;
  if (count < 6) fail("expected ZONE CELLS ROWS KEY BACKBONE_PORT...");
  const auto number = [&](int index) { return static_cast<unsigned>(std::atoi(arguments[index])); };
  ZoneOptions options{number(1), number(2), number(3), arguments[4]};
  for (int index = 5; index < count; ++index)
    options.backbone_ports.push_back(static_cast<std::uint16_t>(number(index)));
  Zone(options).run();
}
