#include "order/journals/etcd_client.h"

#include <curl/curl.h>
#include <openssl/evp.h>

#include <utility>

#include "wire/base/check.h"

namespace starling::order {

namespace {

using Json = nlohmann::json;

// No legitimate response is longer.
constexpr std::size_t answer_bytes_max = 64u << 20;
constexpr long connect_ms = 500;

std::size_t take_answer(char* data, std::size_t, std::size_t size, void* to) {
  std::string& answer = *static_cast<std::string*>(to);
  if (answer.size() + size > answer_bytes_max) return 0;  // aborts the transfer
  answer.append(data, size);
  return size;
}

int look_whether_to_end(void* interrupted, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::atomic<bool>*>(interrupted)->load(std::memory_order_relaxed) ? 1
                                                                                             : 0;
}

}  // namespace

std::string to_base64(Bytes bytes) {
  std::string text(4 * ((bytes.size() + 2) / 3) + 1, '\0');  // plus a terminating zero
  const int size = EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                                   reinterpret_cast<const unsigned char*>(bytes.data()),
                                   static_cast<int>(bytes.size()));
  text.resize(static_cast<std::size_t>(size));
  return text;
}
std::string to_base64(std::string_view text) {
  return to_base64(as_bytes(text));
}

std::vector<std::byte> from_base64(std::string_view text) {
  if (text.size() % 4 != 0 || text.empty() || text.size() > answer_bytes_max) return {};
  std::vector<std::byte> bytes(text.size() / 4 * 3);
  const int size = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(bytes.data()),
                                   reinterpret_cast<const unsigned char*>(text.data()),
                                   static_cast<int>(text.size()));
  if (size < 0) return {};
  const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  bytes.resize(static_cast<std::size_t>(size) - padding);
  return bytes;
}

const Json& member_at(const Json& object, const char* name) {
  static const Json nothing;
  if (!object.is_object()) return nothing;
  const auto found = object.find(name);
  return found == object.end() ? nothing : *found;
}
std::string_view text_at(const Json& object, const char* name) {
  const Json& member = member_at(object, name);
  return member.is_string() ? std::string_view(member.get_ref<const std::string&>())
                            : std::string_view();
}
std::uint64_t number_at(const Json& object, const char* name) {
  const Json& member = member_at(object, name);
  if (member.is_number_unsigned()) return member.get<std::uint64_t>();
  std::uint64_t number = 0;
  for (const char digit : text_at(object, name)) {
    if (digit < '0' || digit > '9') return 0;
    number = 10 * number + static_cast<std::uint64_t>(digit - '0');
  }
  return number;
}

struct EtcdClient::Handle {
  Handle() : easy(curl_easy_init()) {
    CHECK(easy != nullptr);
    headers = curl_slist_append(nullptr, "Content-Type: application/json");
    headers = curl_slist_append(headers, "Expect:");  // no round trip before a large batch
  }
  ~Handle() {
    curl_easy_cleanup(easy);
    curl_slist_free_all(headers);
  }
  Handle(const Handle&) = delete;
  Handle& operator=(const Handle&) = delete;
  CURL* easy;
  curl_slist* headers = nullptr;
};

EtcdClient::EtcdClient(std::vector<std::string> servers)
    : servers_(std::move(servers)), handle_(std::make_unique<Handle>()) {
  CHECK(!servers_.empty());
}
EtcdClient::~EtcdClient() = default;

std::expected<Json, EtcdClient::Error> EtcdClient::call(std::string_view path, const Json& request,
                                                        Duration at_most) {
  const std::string body = request.dump();
  const std::string address = servers_[server_ % servers_.size()] + std::string(path);
  std::string answer;
  CURL* const easy = handle_->easy;
  curl_easy_setopt(easy, CURLOPT_URL, address.c_str());
  curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http");
  curl_easy_setopt(easy, CURLOPT_PROXY, "");  // ignore proxy variables
  curl_easy_setopt(easy, CURLOPT_HTTPHEADER, handle_->headers);
  curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(body.size()));
  curl_easy_setopt(easy, CURLOPT_POSTFIELDS, body.data());
  curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, take_answer);
  curl_easy_setopt(easy, CURLOPT_WRITEDATA, &answer);
  curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, connect_ms);
  curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS,
                   static_cast<long>(at_most / std::chrono::milliseconds(1)));
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(easy, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(easy, CURLOPT_XFERINFOFUNCTION, look_whether_to_end);
  curl_easy_setopt(easy, CURLOPT_XFERINFODATA, &interrupted_);
  const CURLcode result = curl_easy_perform(easy);
  if (result != CURLE_OK) {
    ++server_;
    return std::unexpected(Error{.text = address + ": " + curl_easy_strerror(result)});
  }
  Json read = Json::parse(answer, nullptr, false);
  if (read.is_discarded()) {
    ++server_;
    return std::unexpected(Error{.text = address + ": the response is not JSON"});
  }
  long status = 0;
  curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &status);
  if (status == 200) return read;
  ++server_;
  const int code = static_cast<int>(number_at(read, "code"));
  const std::string_view text = text_at(read, "error");
  return std::unexpected(
      Error{.code = code,
            .text = address + ": " + (text.empty() ? std::to_string(status) : std::string(text))});
}

}  // namespace starling::order
