// FeedServer: sends the rows of a mirror to clients once, and then each change once.
//
// A client's first message is one byte, followed by the tag keys that it subscribes to. Without a
// key it receives all rows. A client that falls backlog_bytes_max behind is disconnected, and
// starts again with a snapshot. Control thread only.
#pragma once

#include <list>
#include <unordered_set>

#include "fleet/channels.h"
#include "fleet/messages.h"

namespace starling::fleet {

class FeedServer {
 public:
  static constexpr std::size_t backlog_bytes_max = 4u << 20;
  static constexpr std::size_t request_bytes_max = 4096;

  // Returns a client's first message.
  static std::string request(const std::vector<std::string>& keys);

  // Both arguments must outlive the server.
  FeedServer(member::Context& context, member::MembersMirror& rows);
  void accept(std::shared_ptr<Channel> channel);

 private:
  struct Client {
    enum class Stage : std::uint8_t { request, snapshot, changes };
    std::shared_ptr<Channel> channel;
    Stage stage = Stage::request;
    std::vector<std::string> keys;
    member::MembersMirror::Walk walk;
    std::unordered_set<std::uint32_t> matched;  // with keys: the rows that the client has
  };
  static bool read_request(Client& client, Bytes message);
  static void send_row(Client& client, std::uint32_t index, const member::MemberView& row);
  void continue_snapshots();
  void on_change(const member::MembersMirror::Change& change);

  member::Context& context_;
  member::MembersMirror& rows_;
  Timer continue_;
  std::list<Client> clients_;
  member::CallbackHandle changes_;
};

}  // namespace starling::fleet
