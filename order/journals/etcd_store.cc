#include "order/journals/etcd_store.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <thread>
#include <utility>

#include "io/clock.h"

namespace starling::order {

namespace {

using Json = nlohmann::json;

constexpr Duration compact_interval = std::chrono::minutes(1);
constexpr Duration pause_between_tries = std::chrono::milliseconds(50);
constexpr Duration release_at_most = std::chrono::milliseconds(300);
// The target size of a page when reading the journal at startup.
constexpr std::size_t page_bytes = 1u << 20;
constexpr std::size_t page_batches_min = 16, page_batches_max = 512;

std::string sixteen_digits(std::uint64_t number) {
  std::array<char, 17> digits{};
  std::snprintf(digits.data(), digits.size(), "%016llx", static_cast<unsigned long long>(number));
  return digits.data();
}

Json put_request(const std::string& key, const std::string& value) {
  return {{"request_put", {{"key", key}, {"value", value}}}};
}

// Arrays are explicit, because the library would parse some braced lists as objects.
Json transaction(Json condition, Json then, const std::string& otherwise_read) {
  const Json range = {{"request_range", {{"key", otherwise_read}}}};
  return {{"compare", Json::array({std::move(condition)})},
          {"success", std::move(then)},
          {"failure", Json::array({range})}};
}

// The value of the writer key, as read by a failed transaction.
std::string writer_in(const Json& answer) {
  const Json& responses = member_at(answer, "responses");
  if (!responses.is_array() || responses.empty()) return {};
  const Json& found = member_at(member_at(responses[0], "response_range"), "kvs");
  if (!found.is_array() || found.empty()) return {};
  return std::string(text_at(found[0], "value"));
}

// The value is the nonce and the member's name.
std::string value_of_writer(const EtcdStore::Options& options) {
  return to_base64(sixteen_digits(options.nonce) + " " + options.writer);
}
std::string name_of_writer(const std::string& value) {
  const std::vector<std::byte> bytes = from_base64(value);
  const std::string_view text = as_text(bytes);
  return std::string(text.substr(std::min(text.size(), std::size_t{17})));
}

std::string why_not_writer(const Json& answer) {
  const std::string name = name_of_writer(writer_in(answer));
  return name.empty() ? "the lease has expired" : name + " has taken over";
}

bool succeeded(const Json& answer) {
  const Json& member = member_at(answer, "succeeded");
  return member.is_boolean() && member.get<bool>();
}

}  // namespace

EtcdStore::EtcdStore(Options options)
    : options_(std::move(options)),
      prefix_("/starling/" + options_.group + "/"),
      writer_key_(to_base64(prefix_ + "writer")),
      writer_value_(value_of_writer(options_)),
      client_(options_.servers) {}

EtcdStore::~EtcdStore() {
  client_.resume();
  EtcdStore::close();
}

void EtcdStore::close() {
  if (lease_.empty()) return;
  // Revoking the lease deletes the key, whichever value it has.
  for (std::size_t i = 0; i < options_.servers.size(); ++i) {
    const auto revoked = client_.call("/v3/kv/lease/revoke", {{"ID", lease_}}, release_at_most);
    if (revoked || revoked.error().code == EtcdClient::not_found) break;
  }
  lease_.clear();  // if no server responded, the lease expires
}

std::string EtcdStore::batch_key(Hlc first) const {
  return to_base64(prefix_ + "batch/" + sixteen_digits(to_number(first)));
}

// ---- the writer ---------------------------------------------------------------------------------

EtcdStore::Json EtcdStore::writer_is(const std::string& value) const {
  return {{"key", writer_key_}, {"target", "VALUE"}, {"result", "EQUAL"}, {"value", value}};
}

EtcdStore::Response EtcdStore::if_writer(Json then, Duration at_most) {
  Response answer = client_.call(
      "/v3/kv/txn", transaction(writer_is(writer_value_), std::move(then), writer_key_), at_most);
  if (answer) revision_ = std::max(revision_, number_at(member_at(*answer, "header"), "revision"));
  return answer;
}

bool EtcdStore::renew_lease(std::string& why) {
  const Instant asked = io::MonotonicClock::now();
  if (!lease_.empty()) {
    const auto kept = client_.call("/v3/lease/keepalive", {{"ID", lease_}});
    if (kept) {
      if (number_at(member_at(*kept, "result"), "TTL") > 0) {
        lease_ends_ = asked + options_.lease;
        return true;
      }
      lease_.clear();  // expired
    } else if (asked < lease_ends_) {
      return true;  // presumably still valid
    } else {
      why = kept.error().text;
      return false;
    }
  }
  const auto granted =
      client_.call("/v3/lease/grant", {{"TTL", std::to_string(options_.lease.count())}});
  if (!granted) {
    why = granted.error().text;
    return false;
  }
  lease_ = text_at(*granted, "ID");
  lease_ends_ = asked + options_.lease;
  return !lease_.empty();
}

std::expected<std::string, std::string> EtcdStore::take_over() {
  Json put = put_request(writer_key_, writer_value_);
  put["request_put"]["lease"] = lease_;
  const Json no_writer = {
      {"key", writer_key_}, {"target", "CREATE"}, {"result", "EQUAL"}, {"create_revision", "0"}};
  const auto answer =
      client_.call("/v3/kv/txn", transaction(no_writer, Json::array({put}), writer_key_));
  if (!answer) return std::unexpected(answer.error().text);
  if (succeeded(*answer)) return std::string();
  const std::string value = writer_in(*answer);
  if (value == former_value_ && !value.empty()) {
    const auto replaced = client_.call(
        "/v3/kv/txn", transaction(writer_is(former_value_), Json::array({put}), writer_key_));
    if (!replaced) return std::unexpected(replaced.error().text);
    if (!succeeded(*replaced)) return std::unexpected("the writer changed concurrently");
    return std::string();
  }
  // An earlier attempt succeeded, and its response was lost.
  if (value == writer_value_) return std::string();
  const std::string name = name_of_writer(value);
  return name.empty() ? "another sequencer" : name;
}

// Gives this store a new writer value after a failed append. The append may still be pending in a
// server. Once open() stores the new value, its condition fails, so it cannot be applied after
// open() has read the journal.
void EtcdStore::end_tenure() {
  ++options_.nonce;
  former_value_ = std::exchange(writer_value_, value_of_writer(options_));
}

Store::Opened EtcdStore::open() {
  Opened opened;
  if (!renew_lease(opened.why)) return opened;
  const auto writer = take_over();
  if (!writer) {
    opened.why = writer.error();
  } else if (!writer->empty()) {
    opened.writer = *writer;
  } else if (const auto read = read_all(opened.kept); !read) {
    opened.why = read.error();
    opened.kept.clear();
  } else {
    opened.open = true;
  }
  return opened;
}

void EtcdStore::keep() {
  if (lease_.empty()) return;
  std::string why;  // the next append reports the error
  renew_lease(why);
  compact();
}

// ---- batches ------------------------------------------------------------------------------------

// Reads within transactions that also write, so that the result is not stale.
std::expected<void, std::string> EtcdStore::read_all(std::vector<Journal::Content>& kept) {
  kept_.clear();
  kept_bytes_ = 0;
  std::string from = prefix_ + "batch/";
  const std::string end = to_base64(prefix_ + "batch0");  // '0' follows '/'
  std::size_t limit = page_batches_min;
  for (bool more = true; more;) {
    // Reading a long journal can outlast the lease.
    const bool renew = lease_ends_ - io::MonotonicClock::now() < Duration(options_.lease) * 3 / 4;
    if (std::string why; renew && !renew_lease(why)) return std::unexpected(why);
    Json put = put_request(writer_key_, writer_value_);
    put["request_put"]["lease"] = lease_;
    const Json range = {
        {"request_range",
         {{"key", to_base64(from)}, {"range_end", end}, {"limit", std::to_string(limit)}}}};
    const Response answer = repeat_if_writer(Json::array({put, range}));
    if (!answer) return std::unexpected(answer.error().text);
    if (!succeeded(*answer)) return std::unexpected(why_not_writer(*answer));
    const Json& responses = member_at(*answer, "responses");
    if (!responses.is_array() || responses.size() != 2) {
      return std::unexpected("etcd's response lacks the batches");
    }
    const Json& page = member_at(responses[1], "response_range");
    std::size_t bytes = 0, count = 0;
    for (const Json& entry : member_at(page, "kvs")) {
      const std::vector<std::byte> key = from_base64(text_at(entry, "key"));
      from = as_text(key);
      auto content =
          std::make_shared<const std::vector<std::byte>>(from_base64(text_at(entry, "value")));
      const std::string digits = from.substr(std::min(from.size(), prefix_.size() + 6));
      kept_.push_back({.key = std::string(text_at(entry, "key")),
                       .first = Hlc{std::strtoull(digits.c_str(), nullptr, 16)},
                       .bytes = content->size()});
      kept_bytes_ += content->size();
      bytes += content->size();
      ++count;
      kept.push_back(std::move(content));
    }
    from.push_back('\0');  // the smallest following key
    const Json& has_more = member_at(page, "more");
    more = count > 0 && has_more.is_boolean() && has_more.get<bool>();
    limit = std::clamp(limit * page_bytes / std::max<std::size_t>(bytes, 1), page_batches_min,
                       std::min(4 * limit, page_batches_max));
  }
  return {};
}

// Retries until a server gives a definite result.
EtcdStore::Response EtcdStore::repeat_if_writer(const Json& then) {
  const Instant end = io::MonotonicClock::now() + options_.give_up;
  bool unanswered = false;
  for (;;) {
    Response answer = if_writer(then, std::chrono::seconds(2));
    if (answer) return answer;
    // Only a rejection of the first attempt proves that nothing was written.
    const bool full = answer.error().code == EtcdClient::resource_exhausted &&
                      answer.error().text.contains("space");
    if (full && !unanswered) return answer;
    unanswered = true;
    if (client_.interrupted() || io::MonotonicClock::now() >= end) {
      answer.error().code = 0;
      return answer;
    }
    std::this_thread::sleep_for(pause_between_tries);
  }
}

std::string EtcdStore::drop_until(Hlc needed) {
  std::size_t bytes = kept_bytes_, count = kept_.size();
  // Drop down to 7/8 of the limits, so that not every append has to delete.
  if (bytes <= options_.bytes_max && count <= options_.batches_max) return {};
  std::string until;
  for (const Kept& batch : kept_) {
    if (batch.first >= needed ||
        (bytes <= options_.bytes_max / 8 * 7 && count <= options_.batches_max / 8 * 7)) {
      return until.empty() ? until : batch.key;
    }
    until = batch.key;
    bytes -= batch.bytes;
    --count;
  }
  return {};
}

Store::Appended EtcdStore::append(const Journal::Batch& batch) {
  const std::string key = batch_key(batch.first);
  Json then = Json::array({put_request(key, to_base64(*batch.content))});
  const std::string until = drop_until(batch.needed);
  if (!until.empty()) {
    const Json old = {{"key", to_base64(prefix_ + "batch/")}, {"range_end", until}};
    then.push_back(Json{{"request_delete_range", old}});
  }
  const Response answer = repeat_if_writer(then);
  if (!answer) {
    const bool full = answer.error().code == EtcdClient::resource_exhausted;
    if (!full) end_tenure();
    return {.result = full ? Journal::Result::full : Journal::Result::failed,
            .why = answer.error().text};
  }
  if (!succeeded(*answer)) {
    end_tenure();
    return {.result = Journal::Result::not_writer, .why = why_not_writer(*answer)};
  }
  while (!until.empty() && kept_.front().key != until) {
    kept_bytes_ -= kept_.front().bytes;
    kept_.pop_front();
  }
  kept_.push_back({.key = key, .first = batch.first, .bytes = batch.content->size()});
  kept_bytes_ += batch.content->size();
  return {.result = Journal::Result::durable};
}

// etcd keeps old revisions until they are compacted. Compaction also affects other applications,
// whose watches and paged reads need some history. The revisions of the last compact_interval are
// therefore kept.
void EtcdStore::compact() {
  const Instant now = io::MonotonicClock::now();
  if (now < compact_next_ || revision_ == 0) return;
  compact_next_ = now + compact_interval;
  const std::uint64_t old = std::exchange(revision_to_compact_, revision_);
  if (old == 0) return;
  // A failure is harmless: the next compaction covers it.
  static_cast<void>(client_.call("/v3/kv/compaction", {{"revision", std::to_string(old)}}));
}

}  // namespace starling::order
