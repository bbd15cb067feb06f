// The flags with which a client signs a command; see docs/guides/signed-commands.md.
#pragma once

#include <cstdlib>

#include "agent/base/random_seed.h"
#include "agent/cli/command.h"
#include "io/storage/text_file.h"
#include "node/member/base/go_text.h"
#include "node/member/policy/signed_command.h"

namespace starling::agent::cli {

class SignFlags {
 public:
  void define(FlagSet& set) {
    set.text(
        {"sign-key", "path",
         "File with the private key that signs the command.\nDefaults to $STARLING_SIGN_KEY_FILE."},
        key_file_);
    set.text({"sign-domain", "name",
              "Domain of the members' policy, if it has one.\nDefaults to $STARLING_SIGN_DOMAIN."},
             domain_);
  }

  // Reads the key, if a flag or the environment names one. Returns an error, or nullopt.
  std::optional<std::string> load() {
    for (auto [value, name] :
         {std::pair(&key_file_, "STARLING_SIGN_KEY_FILE"), {&domain_, "STARLING_SIGN_DOMAIN"}}) {
      if (const char* text = std::getenv(name); text != nullptr && value->empty()) *value = text;
    }
    if (key_file_.empty()) return std::nullopt;
    const auto text = io::read_text_file(key_file_);
    if (!text) return "Error reading -sign-key: " + text.error();
    const auto secret = member::base64_decode(text->substr(0, text->find_first_of("\r\n")));
    key_ = Ed25519Key::from_secret(as_bytes(secret.value_or("")));
    if (!key_) return "Error reading -sign-key: expected 32 bytes in base64";
    return std::nullopt;
  }

  // Returns the signer for one command, or nullopt if load() has found no key.
  std::optional<member::CommandSigner> signer() const {
    if (!key_) return std::nullopt;
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return member::CommandSigner{*key_, domain_,
                                 static_cast<std::uint64_t>(now / std::chrono::microseconds(1)),
                                 random_seed()};
  }

 private:
  std::string key_file_, domain_;
  std::optional<Ed25519Key> key_;
};

}  // namespace starling::agent::cli
