// FeedServer: sends the rows of a mirror to clients once, and then each change once.
//
// A client's first message is the list of its subscriptions. With an empty list it receives all
// rows. Each further message is a MissingRow, for which it receives the row and, if that does not
// match, its removal, or unless it is a repeat, the result of Missing. A client that falls
// backlog_bytes_max behind is disconnected, and starts again with a snapshot. Control thread only.
#pragma once

#include <map>
#include <set>

#include "node/fleet/channels.h"
#include "node/fleet/messages.h"

namespace starling::fleet {

// Returns whether MemberView::tags match a subscription. KEY matches that key and the keys below
// it, such as svc.web.2 below svc.web. KEY=VALUE ignores the case of the value.
bool has_subscribed_tag(std::string_view tags, std::string_view subscription);

class FeedServer {
 public:
  static constexpr std::size_t backlog_bytes_max = 4u << 20;
  static constexpr std::size_t subscriptions_max = 256;

  // Returns the row that clients receive for one of the mirror.
  using Export = std::function<FeedRow(const member::MemberView&)>;
  // Judges a name that the mirror lacks. It may respond later, while the server exists, or never.
  // RowKind::row removes the member.
  using Respond = std::function<void(RowKind)>;
  using Missing = std::function<void(const MissingRow&, const Respond&)>;

  // `context` and `rows` must outlive the server.
  FeedServer(member::Context& context, member::MembersMirror& rows, Export exported,
             Missing missing = nullptr);
  // Sends a row again, because the result of Export has changed.
  void send_row(std::string_view name);
  // Sends a message about a name that the mirror lacks to all clients with subscriptions.
  void send_to_subscribers(const std::string& message);
  // Like send_to_subscribers(), but also to the clients that receive all rows.
  void send_to_all(const std::string& message) {
    for (auto next = clients_.begin(); next != clients_.end();) send_change(next++->first, message);
  }
  void disconnect_all() {
    while (!clients_.empty()) remove(clients_.begin()->first);
  }
  // Refuses the channel if the server already has `clients_max` clients.
  void accept(std::shared_ptr<Channel> channel, std::size_t clients_max);
  // To serve subscriptions, call this with a row's tags just before the mirror changes the row.
  void before_change(std::string_view tags) { earlier_subscribers_ = subscribers_of(tags); }

 private:
  using ClientId = std::uint64_t;
  struct Client {
    std::shared_ptr<Channel> channel;
    bool requested = false;
    std::vector<std::string> keys;
    member::MembersMirror::Walk walk;
  };
  bool read_request(ClientId id, Bytes message);
  void look_up(ClientId id, Bytes message);
  void remove(ClientId id);
  std::vector<ClientId> subscribers_of(std::string_view tags) const;  // sorted
  void continue_snapshots();
  void send_change(ClientId id, const std::string& message);

  member::Context& context_;
  member::MembersMirror& rows_;
  const Export exported_;
  const Missing missing_;
  member::Timer continue_;
  ClientId last_id_ = 0;
  std::map<ClientId, Client> clients_;
  std::set<ClientId> loading_, unfiltered_;
  // By tag key. The text is empty, or '=' and the value in lower case.
  std::map<std::string, std::set<std::pair<std::string, ClientId>>, std::less<>> subscriptions_;
  std::vector<ClientId> earlier_subscribers_;  // of the row that is changing
  member::CallbackHandle changes_;
};

}  // namespace starling::fleet
