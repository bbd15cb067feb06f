#include "node/fleet/mailbox.h"

namespace starling::fleet {

namespace {

constexpr std::size_t message_part_bytes = 16u << 10;
constexpr Duration mailbox_check_interval = std::chrono::seconds(1);
constexpr std::string_view mailbox_full = "recipient's inbox is full";

}  // namespace

Mailbox::Mailbox(Channels& channels, Requests& requests, Options options)
    : channels_(channels), requests_(requests), options_(std::move(options)) {
  if (options_.bytes_max > 0)
    channels.listen(ChannelKind::messages, std::bind_front(&Mailbox::accept, this));
}

void Mailbox::send(const std::string& to, Bytes payload, Requests::Done done) {
  const bool known = recipients_.contains(to);
  if (!known && lookups_ == lookups_max)
    return done({ErrorCode::busy, "too many recipients are being located; retry"});
  Recipient& recipient = recipients_[to];
  recipient.messages.emplace_back(payload, std::move(done));
  if (recipient.address && !recipient.channel) recipient.unverified = true;
  if (recipient.address) write(to, recipient, payload);
  if (!known) locate(to, recipient);
}

void Mailbox::locate(const std::string& to, Recipient& recipient) {
  recipient = {.messages = std::move(recipient.messages)};
  ++lookups_;
  requests_.locate(to, [this, to, &recipient](const std::expected<Endpoint, Error>& address) {
    --lookups_;
    if (!address) return fail(to, address.error());
    recipient.address = *address;
    for (const auto& message : recipient.messages) write(to, recipient, message.first);
  });
}

void Mailbox::on_member(const events::Member& event) {
  const auto recipient = recipients_.find(event.name);
  if (recipient != recipients_.end() && event.status == MemberStatus::alive &&
      recipient->second.address.value_or(event.endpoint) != event.endpoint)
    fail(std::string(event.name), "recipient has moved to another address; send the message again");
}

void Mailbox::connect(const std::string& name, Recipient& recipient) {
  recipient.channel = channels_.open(*recipient.address, ChannelKind::messages);
  recipient.acked_bytes = 0;
  recipient.active_at = now();
  expire_.after(mailbox_check_interval);
  recipient.channel->on_open = [&recipient] { recipient.unverified = false; };
  recipient.channel->on_closed = [this, name] {
    fail(name, "recipient has closed the connection, or does not accept application messages");
  };
  recipient.channel->on_frame = [this, &recipient] {
    if (recipient.channel->acked_bytes() < recipient.acked_bytes + message_part_bytes) return;
    recipient.acked_bytes = recipient.channel->acked_bytes();
    recipient.active_at = now();
  };
  recipient.channel->on_message = [this, &recipient](Bytes response) {
    const Requests::Done done = std::move(recipient.messages.front().second);
    recipient.messages.pop_front();
    recipient.active_at = now();
    // After a restart of the recipient, an idle channel would lose the next message.
    if (recipient.messages.empty()) recipient.channel = nullptr;
    done(std::string(as_text(response).substr(1, 1024)));
  };
}

void Mailbox::write(const std::string& name, Recipient& recipient, Bytes payload) {
  if (!recipient.channel) connect(name, recipient);
  do {
    const Bytes data = payload.first(std::min(payload.size(), message_part_bytes));
    payload = payload.subspan(data.size());
    recipient.channel->send(encode_fields(MessagePart{name, options_.name, payload.empty(), data}));
  } while (!payload.empty());
}

void Mailbox::fail(const std::string& name, const Error& error) {
  const auto recipient = recipients_.extract(name);
  for (const auto& message : recipient.mapped().messages) message.second(error);
}

void Mailbox::accept(std::shared_ptr<Channel> channel) {
  const auto sender = senders_.insert(senders_.end(), Sender{std::move(channel), now()});
  expire_.after(mailbox_check_interval);
  sender->channel->on_closed = [this, sender] { close(sender); };
  sender->channel->on_message = [this, sender](Bytes message) {
    constexpr std::size_t unread_response_bytes_max = 256u << 10;
    const auto part = read_message<MessagePart>(message);
    // This member may have taken over the recipient's address, which the sender then forgets.
    if (!part || part->to != options_.name ||
        sender->channel->unsent_bytes() > unread_response_bytes_max)
      return close(sender);
    receive(*sender, *part);
  };
}

void Mailbox::receive(Sender& sender, const MessagePart& part) {
  sender.active_at = now();
  if (sender.error.empty()) {
    sender.payload += as_text(part.data);
    received_bytes_ += part.data.size();
    if (received_bytes_ > 4 * options_.bytes_max) sender.error = mailbox_full;
    if (sender.payload.size() > options_.bytes_max)
      sender.error = "payload exceeds the recipient's size limit";
    if (!sender.error.empty()) take_payload(sender);
  }
  if (!part.last) return;
  const std::string payload = take_payload(sender);
  const events::Message message{.at = sender.channel->peer(),
                                .reliable = true,
                                .from = part.from,
                                .payload = as_bytes(payload)};
  if (sender.error.empty() && !options_.deliver(message)) sender.error = mailbox_full;
  sender.channel->send(std::string(1, '\0').append(std::exchange(sender.error, {})));
}

std::string Mailbox::take_payload(Sender& sender) {
  received_bytes_ -= sender.payload.size();
  return std::exchange(sender.payload, {});
}

void Mailbox::close(std::list<Sender>::iterator sender) {
  take_payload(*sender);
  senders_.erase(sender);
}

void Mailbox::expire() {
  for (auto next = recipients_.begin(); next != recipients_.end();) {
    auto& [name, recipient] = *next++;
    if (recipient.address && now() >= recipient.active_at + timeout) {
      fail(name, {ErrorCode::timeout, "recipient does not respond"});
    } else if (recipient.unverified && now() >= recipient.active_at + mailbox_check_interval &&
               lookups_ < lookups_max) {
      locate(std::string(name), recipient);  // it may have moved, and has received nothing
    }
  }
  for (auto next = senders_.begin(); next != senders_.end();) {
    if (const auto sender = next++; now() >= sender->active_at + 2 * timeout) close(sender);
  }
  if (!recipients_.empty() || !senders_.empty()) expire_.after(mailbox_check_interval);
}

}  // namespace starling::fleet
