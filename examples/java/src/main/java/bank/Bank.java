package bank;

import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;

@Service
public class Bank {
    private final Accounts accounts;

    Bank(Accounts accounts) {
        this.accounts = accounts;
    }

    @Transactional
    public long deposit(String owner, long amount) {
        Account account = accounts.findByOwner(owner).orElseGet(Account::new);
        account.owner = owner;
        account.balance += amount;
        return accounts.save(account).balance;
    }
}
