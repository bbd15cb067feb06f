#include "node/order/state.h"

#include <algorithm>

namespace starling::order {

namespace {

// The memory that a queued broadcast needs beyond its content.
constexpr std::size_t broadcast_overhead_bytes = 128;

}  // namespace

OrderState::OrderState(OrderOptions given, const Keyring& keyring, Host& given_host, Now start)
    : options(std::move(given)),
      host(given_host),
      now(start),
      rng(options.seed),
      run(make_run(options.self, rng.next())),
      keys(keyring) {
  CHECK(options.self.size() <= sender_bytes_max &&
        options.sequencer_topics.size() <= topic_list_bytes_max);
  CHECK(options.signing_key.empty() || keys.sign_with(options.signing_key));
}

void OrderState::send(std::string_view member, Bytes message) {
  if (member != options.self) return host.send(member, message);
  loopback.emplace_back(as_text(message));
}

void OrderState::reply(const ReplyTo& to, Bytes message) {
  if (to.at.port != 0) return host.reply(to, message);
  loopback.emplace_back(as_text(message));
}

void OrderState::send_frame(const ReplyTo& to, const Frame& frame, std::string_view leader) {
  std::array<std::byte, direct_message_bytes_max> buffer;
  Writer out(buffer);
  write_fields(frame, out);
  to.proven || leader.empty() ? reply(to, out.written()) : send(leader, out.written());
}

void OrderState::broadcast(commands::UserEvent event, Broadcast pending) {
  event.starling_only = true;  // Ordering::publish() has applied Serf's limit
  pending.bytes =
      event.name.size() + event.content().size() + event.stamp.size() + broadcast_overhead_bytes;
  (pending.of_sequencer ? sequencer_bytes : publication_bytes) += pending.bytes;
  broadcasts.push_back(std::move(pending));
  host.broadcast(event);
}

std::shared_ptr<const void> OrderState::take_payload(Bytes payload) {
  if (payload.size() <= BlockCache::block_bytes_max) return nullptr;
  return host.share_buffer(payload);
}

void OrderState::request_poll() {
  poll_requested = true;
  if (!polling) host.request_poll();
}

bool OrderState::has_valid_token(TokenKeys::Purpose purpose, const BatchStamp& stamp,
                                 Bytes content) {
  const SequencerTrust hmacs;
  return keys.check(purpose, stamp, content,
                    options.sequencer_trust ? options.sequencer_trust(stamp.topics) : hmacs,
                    host.digest(content));
}

bool OrderState::is_verified(std::string_view topic) const {
  return std::ranges::find(options.verified_topics, topic) != options.verified_topics.end();
}

const Group* OrderState::find_group(GroupId id) const {
  const auto found = groups.find(id);
  return found == groups.end() ? nullptr : &found->second;
}

void OrderState::reject(std::string_view what, std::string_view why) {
  ++counters.rejected;
  host.log(Host::Severity::warning, "order-rejected",
           "Dropped ordered event: " + std::string(what) + " reason=" + std::string(why));
}

std::string in_quotes(std::string_view text) {
  std::string result = "\"";
  for (const char letter : text) {
    result += static_cast<unsigned char>(letter) < ' ' || letter == '\x7f' ? '?' : letter;
  }
  return result + '"';
}

}  // namespace starling::order
