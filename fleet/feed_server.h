// FeedServer: sends the rows of a mirror to clients once, and then each change once.
//
// A client's first message is the list of its subscriptions. With an empty
// list it receives all rows. A client that falls backlog_bytes_max behind is disconnected, and
// starts again with a snapshot. Control thread only.
#pragma once

#include <list>
#include <unordered_set>

#include "fleet/channels.h"
#include "fleet/messages.h"

namespace starling::fleet {

// Returns whether MemberView::tags match a subscription. KEY matches that key and the keys below
// it, such as svc.web.2 below svc.web. KEY=VALUE ignores the case of the value.
bool has_subscribed_tag(std::string_view tags, std::string_view subscription);

class FeedServer {
 public:
  static constexpr std::size_t backlog_bytes_max = 4u << 20;
  static constexpr std::size_t subscriptions_max = 256;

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
