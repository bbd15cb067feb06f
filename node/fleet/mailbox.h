// Mailbox: exchanges application messages with the members of other cells.
//
// The sender locates the recipient, and opens a channel to it while messages are in transit. The
// recipient responds to each message, which it delivers at most once. Control thread only.
#pragma once

#include "node/fleet/requests.h"

namespace starling::fleet {

// The last part of a message has a response: a zero byte, followed by the error if there is one.
struct MessagePart {
  std::string_view to, from;
  bool last = false;
  Bytes data;

  static constexpr const char* label = "message_part";
  static void fields(auto& self, auto&& field) {
    field("to", self.to);
    field("from", self.from, field::Sized{.min = 1, .max = 1024});
    field("last", self.last);
    field("data", self.data, field::Items{});
  }
};

class Mailbox {
 public:
  // A transfer without progress ends after this time, and an unused address is forgotten.
  static constexpr Duration timeout = std::chrono::seconds(5);
  static constexpr std::size_t lookups_max = 64;  // each may call all cells

  struct Options {
    std::string name;
    std::size_t bytes_max = 0;  // of a received payload; the incomplete ones share four times that
    // Returns false to refuse the message because the application's queue is full.
    std::function<bool(const events::Message&)> deliver;
  };
  // `channels` and `requests` must outlive the mailbox, and must not be polled afterwards.
  Mailbox(Channels& channels, Requests& requests, Options options);

  // Calls `done` once, possibly at once. `payload` must stay valid until then, and the caller
  // bounds the messages in transit. Fails with not_found, busy, timeout or failed.
  void send(const std::string& to, Bytes payload, Requests::Done done);
  // Call for each change of a stored member. Forgets its former address, and fails the messages to
  // that.
  void on_member(const events::Member& event);

  // Returns true if each message has its result.
  bool idle() const {
    return std::ranges::all_of(recipients_,
                               [](const auto& each) { return each.second.messages.empty(); });
  }

 private:
  struct Recipient {
    std::optional<Endpoint> address = {};  // empty during the lookup
    std::list<std::pair<Bytes, Requests::Done>> messages;
    std::shared_ptr<Channel> channel = {};
    std::uint64_t acked_bytes = 0;  // at `active_at`
    Instant active_at{};
    bool unverified = false;  // `channel` has yet to open, to the address of an earlier message
  };
  struct Sender {
    std::shared_ptr<Channel> channel;
    Instant active_at{};
    std::string payload = {};
    std::string_view error = {};  // of the current message
  };

  Instant now() const { return channels_.context().host.now(); }
  void locate(const std::string& to, Recipient& recipient);
  void connect(const std::string& name, Recipient& recipient);
  void write(const std::string& name, Recipient& recipient, Bytes payload);
  void fail(const std::string& name, const Error& error);
  void accept(std::shared_ptr<Channel> channel);
  void receive(Sender& sender, const MessagePart& part);
  std::string take_payload(Sender& sender);
  void close(std::list<Sender>::iterator sender);
  void expire();

  Channels& channels_;
  Requests& requests_;
  const Options options_;
  std::map<std::string, Recipient, std::less<>> recipients_;
  std::list<Sender> senders_;  // bounded by Channels::channels_max
  std::size_t lookups_ = 0, received_bytes_ = 0;
  member::Timer expire_{channels_.context(), [this] { expire(); }};
};

}  // namespace starling::fleet
