#include <arpa/inet.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <list>
#include <thread>
#include <utility>

#include "tests/lib/c/application.h"
#include "tests/support/temporary_directory.h"

namespace starling::test {
namespace {

// Managed and polled nodes on loopback. Each responds to all queries.
class LibraryCells : public testing::Test {
 protected:
  struct Peer {
    starling_node* node = nullptr;
    int socket = -1;  // of a polled node
    std::string address;
    std::vector<ReportedEvent> events;
  };

  ~LibraryCells() override {
    for (const Peer& peer : peers_) {
      starling_destroy(peer.node);
      if (peer.socket >= 0) close(peer.socket);
    }
  }

  static Config config(const std::string& name, const Options& more) {
    Config made = config_of({{"node_name", name},
                             {"bind", "127.0.0.1:0"},
                             {"encrypt_key", first_key},
                             {"retry_interval", "1s"},
                             {"members_max", "64"}},
                            more);
    starling_config_enable_cells(made.get());
    starling_config_enable_ordering(made.get());
    return made;
  }
  Peer& managed(const Config& settings) {
    Peer& peer = peers_.emplace_back();
    EXPECT_EQ(starling_start(settings.get(), &peer.node), STARLING_OK) << starling_last_error();
    starling_address own{};
    starling_local_address(peer.node, &own);
    peer.address = "127.0.0.1:" + std::to_string(own.port);
    return peer;
  }
  Peer& polled(const Config& settings) {
    Peer& peer = peers_.emplace_back();
    peer.socket = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    sockaddr_in own = loopback(0);
    socklen_t bytes = sizeof own;
    EXPECT_EQ(bind(peer.socket, reinterpret_cast<sockaddr*>(&own), bytes), 0);
    getsockname(peer.socket, reinterpret_cast<sockaddr*>(&own), &bytes);
    peer.address = "127.0.0.1:" + std::to_string(ntohs(own.sin_port));
    starling_config_set(settings.get(), "advertise", peer.address.c_str());
    starling_config_set(settings.get(), "disable_streams", "true");
    starling_config_enable_kv(settings.get());
    EXPECT_EQ(starling_create(settings.get(), nullptr, 0, now_ns(), &peer.node), STARLING_OK)
        << starling_last_error();
    return peer;
  }

  bool eventually(const std::function<bool()>& done) {
    for (const std::uint64_t end = now_ns() + 60'000'000'000; now_ns() < end;) {
      for (Peer& peer : peers_) {
        if (peer.socket >= 0) exchange_packets(peer);
        for (starling_event event{.size = sizeof event};
             starling_next_event(peer.node, &event, 0) == 1;) {
          peer.events.emplace_back(event);
          if (event.kind == STARLING_QUERY) starling_respond(peer.node, event.query_id, "", 0);
        }
      }
      if (done()) return true;
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
    }
    return false;
  }
  bool becomes_ready(const Peer& peer) {
    return eventually([&] { return starling_ready(peer.node) == STARLING_OK; });
  }
  bool reports(const Peer& peer, starling_event_kind kind, const std::string& text) {
    return eventually([&] {
      return std::ranges::any_of(peer.events, [&](const ReportedEvent& event) {
        return event.kind == kind && event.text.contains(text);
      });
    });
  }
  ReportedEvent finish(const Peer& peer, starling_request id) {
    ReportedEvent result;
    eventually([&] {
      for (const ReportedEvent& event : peer.events) {
        if (event.kind == STARLING_COMPLETE && event.request_id == id) result = event;
      }
      return id < 0 || result.request_id == id;
    });
    return result;
  }

 private:
  static std::uint64_t now_ns() {
    return static_cast<std::uint64_t>(std::chrono::steady_clock::now().time_since_epoch() /
                                      std::chrono::nanoseconds(1));
  }
  static sockaddr_in loopback(std::uint16_t port) {
    return {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  }
  static void exchange_packets(const Peer& peer) {
    std::array<std::array<char, 4096>, 17> buffers;
    std::array<starling_tx, 16> tx;
    for (std::size_t i = 0; i < tx.size(); ++i)
      tx[i] = {.buffer = buffers[i].data(), .capacity = buffers[i].size()};
    sockaddr_in from{};
    socklen_t from_bytes = sizeof from;
    const ssize_t bytes = recvfrom(peer.socket, buffers.back().data(), buffers.back().size(), 0,
                                   reinterpret_cast<sockaddr*>(&from), &from_bytes);
    starling_rx rx{.bytes = buffers.back().data(), .length = static_cast<std::size_t>(bytes)};
    starling_local_address(peer.node, &rx.from);
    rx.from.port = ntohs(from.sin_port);
    starling_poll_result result{};
    starling_poll(peer.node, 0, now_ns(), &rx, bytes > 0, tx.data(), tx.size(), &result);
    for (const starling_tx& each : std::span(tx).first(result.tx_count)) {
      const sockaddr_in to = loopback(each.to.port);
      sendto(peer.socket, each.buffer, each.length, 0, reinterpret_cast<const sockaddr*>(&to),
             sizeof to);
    }
  }

  std::list<Peer> peers_;
};

TEST_F(LibraryCells, PolledNodeWaitsForABridgeAndThenReachesTheOtherCell) {
  const Config with_kv = config("east", {{"cell", "east"}});
  starling_config_enable_kv(with_kv.get());
  const Peer& east = managed(with_kv);
  ASSERT_TRUE(becomes_ready(east));
  ASSERT_EQ(starling_kv_set(east.node, "old", "early", 5, 0), STARLING_OK);
  const Options in_west{{"cell", "west-1"}, {"zone", "west"}, {"retry_join", east.address}};
  const Peer& west = polled(config("west", in_west));
  EXPECT_TRUE(reports(west, STARLING_LOG, "can be a bridge: cell=west-1"));
  EXPECT_EQ(starling_ready(west.node), STARLING_ENOTREADY);
  const starling_publish_options causal{.size = sizeof causal, .order = STARLING_ORDER_CAUSAL};
  EXPECT_EQ(starling_broadcast(west.node, "e", "", 0, nullptr), STARLING_ENOTREADY);
  EXPECT_EQ(starling_publish(west.node, "e", "", 0, &causal), STARLING_ENOTREADY);
  EXPECT_EQ(finish(west, starling_query(west.node, "q", "", 0, nullptr)).result, STARLING_EFAILED);

  const Peer& bridge = managed(config("bridge", in_west));
  ASSERT_TRUE(becomes_ready(bridge) && becomes_ready(west)) << starling_last_error();
  EXPECT_TRUE(reports(west, STARLING_KV_SET, "early"));
  for (const auto& [from, to] : {std::pair(&west, &east), std::pair(&east, &west)}) {
    const std::string& text = from->address;
    EXPECT_EQ(finish(*from, starling_set_tags(from->node, nullptr, 0)).result, STARLING_OK);
    const starling_subscription all{.size = sizeof all};
    EXPECT_GT(starling_subscribe(to->node, &all), 0);
    starling_broadcast(from->node, "e", text.data(), text.size(), nullptr);
    EXPECT_TRUE(reports(*to, STARLING_USER_EVENT, text));
    starling_publish(from->node, "e", text.data(), text.size(), &causal);
    EXPECT_TRUE(reports(*to, STARLING_ORDERED_EVENT, text));
    const char *const sender = from == &west ? "west" : "east", *const name =
                                                                    to == &west ? "west" : "east";
    EXPECT_EQ(
        finish(*from, starling_send(from->node, name, text.data(), text.size(), from == &east))
            .result,
        STARLING_OK);
    EXPECT_TRUE(reports(*to, STARLING_MESSAGE, text));
    for (const ReportedEvent& event : to->events)
      EXPECT_TRUE(event.text != text || event.sender == sender) << event.kind;
    EXPECT_EQ(finish(*from, starling_send(from->node, "none", "", 0, 0)).result,
              STARLING_ENOTFOUND);
    starling_kv_set(from->node, "new", text.data(), text.size(), 0);
    EXPECT_TRUE(reports(*to, STARLING_KV_SET, text));
    const starling_query_options patient{.size = sizeof patient, .timeout_ms = 30'000};
    EXPECT_EQ(finish(*from, starling_query(from->node, "q", "", 0, &patient)).count, 3u);
  }
  for (const ReportedEvent& event : bridge.events) EXPECT_NE(event.kind, STARLING_KV_SET);
  EXPECT_EQ(starling_kv_set(bridge.node, "k", "", 0, 0), STARLING_EUNSUPPORTED);
  EXPECT_EQ(finish(west, starling_keys(west.node, STARLING_KEYS_INSTALL, second_key)).count, 3u);
  EXPECT_EQ(finish(bridge, starling_leave(bridge.node)).result, STARLING_OK);
  EXPECT_TRUE(eventually([&] { return starling_ready(west.node) == STARLING_ENOTREADY; }));
}

TEST_F(LibraryCells, QueryNamesEachCellThatLacksABridge) {
  const Peer& east = managed(config("east", {{"cell", "east"}}));
  std::vector<const Peer*> bridges;
  for (const std::string cell : {"north", "west"}) {
    const Options options{{"cell", cell}, {"retry_join", east.address}};
    bridges.push_back(&managed(config(cell + "-bridge", options)));
    ASSERT_TRUE(becomes_ready(*bridges.back()) && becomes_ready(polled(config(cell, options))));
  }
  for (const Peer* const bridge : bridges)
    EXPECT_EQ(finish(*bridge, starling_leave(bridge->node)).result, STARLING_OK);
  const ReportedEvent end = finish(east, starling_query(east.node, "q", "", 0, nullptr));
  EXPECT_TRUE(end.name.contains("cell=north") && end.name.contains("cell=west")) << end.name;
}

class LibraryCellRestart : public LibraryCells {
 protected:
  // Stops a member between its runs, while another cell sends an event.
  void expect_each_event_once(const Options& options, bool restores) {
    std::string state, received;
    for (const std::string run : {"1", "2"}) {
      const Config settings = config("reader", options);
      if (!state.empty()) starling_config_restore(settings.get(), state.data(), state.size());
      Peer& reader = managed(settings);
      ASSERT_TRUE(becomes_ready(reader)) << starling_last_error();
      if (run == "2") {
        ASSERT_TRUE(reports(reader, STARLING_USER_EVENT, "down1"));
      }
      send("up" + run);
      ASSERT_TRUE(reports(reader, STARLING_USER_EVENT, "up" + run));
      if (restores) state = finish(reader, starling_save_state(reader.node)).text;
      EXPECT_EQ(starling_stop(std::exchange(reader.node, nullptr), 30'000), STARLING_OK);
      send("down" + run);
      for (const ReportedEvent& event : reader.events) {
        EXPECT_NE(event.kind, STARLING_USER_EVENT_GAP);
        if (event.kind == STARLING_USER_EVENT) received += event.sender + ":" + event.text + " ";
      }
    }
    EXPECT_EQ(received, "east:up1 east:down1 east:up2 ");
  }
  void send(const std::string& text) {
    EXPECT_EQ(finish(east_, starling_broadcast(east_.node, "e", text.data(), text.size(), nullptr))
                  .result,
              STARLING_OK);
  }

  const Peer& east_ = managed(config("east", {{"cell", "east"}}));
};

TEST_F(LibraryCellRestart, OnlyMemberOfACellResumesFromItsDataDirectory) {
  const TemporaryDirectory directory;
  expect_each_event_once({{"cell", "west"},
                          {"retry_join", east_.address},
                          {"data_dir", std::string(directory.path())}},
                         false);
}

TEST_F(LibraryCellRestart, MemberOfAnAutomaticCellResumesFromItsSavedState) {
  const Options in_west{{"cell", "auto"}, {"zone", "west"}, {"retry_join", east_.address}};
  ASSERT_TRUE(becomes_ready(managed(config("peer", in_west))));
  expect_each_event_once(in_west, true);
}

TEST_F(LibraryCells, AutomaticCellIsThatOfTheEarlierRun) {
  const TemporaryDirectory directory;
  const std::string path(directory.path());
  Peer& first = managed(config("a", {{"cell", "z-7"}, {"zone", "z"}, {"data_dir", path}}));
  const std::string state = finish(first, starling_save_state(first.node)).text;
  EXPECT_EQ(starling_stop(first.node, 0), STARLING_OK);
  first.node = nullptr;
  const Config restored = config("a", {{"cell", "auto"}, {"zone", "z"}});
  starling_config_restore(restored.get(), state.data(), state.size());
  for (const Config& each :
       {restored, config("a", {{"cell", "auto"}, {"zone", "z"}, {"data_dir", path}})}) {
    const Peer& next = managed(each);
    EXPECT_TRUE(reports(next, STARLING_MEMBER_JOIN, "z-7"));
  }
}

TEST_F(LibraryCells, FailedStartNamesTheRemedy) {
  const std::string seed = managed(config("seed", {{"cell", "east"}})).address;
  for (const auto& [remedy, settings] : std::map<std::string, Config>{
           {"set \"cell\"", config("a", {{"start_join", seed}})},
           {"enable_cells", config_of({{"cell", "a"}})},
           {"need \"cell\"", config("a", {{"subscribe", "role"}})},
           {"zone", config("a", {{"cell", "auto"}})},
           {"memberlist", config("a", {{"cell", "a"}, {"protocol", "memberlist"}})},
           {"backbone_port",
            config("a", {{"cell", "a"}, {"backbone_port", seed.substr(seed.find(':') + 1)}})}}) {
    starling_node* node = nullptr;
    EXPECT_NE(starling_start(settings.get(), &node), STARLING_OK);
    EXPECT_TRUE(std::string(starling_last_error()).contains(remedy)) << starling_last_error();
  }
}

}  // namespace
}  // namespace starling::test
